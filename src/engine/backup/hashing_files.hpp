// SPDX-License-Identifier: MIT OR Apache-2.0
// A file system that hashes each file while it is read, so that one pass over a backup serves both
// the format's verification and the check of its catalogue.
//
//   1. A read at the end of what is hashed continues the hash.
//   2. A read further on waits in memory for the bytes before it, since threads read in any order.
//   3. Whatever nobody has read is read for the hash alone: at the end, or when too much waits.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "io/forwarding.hpp"

namespace varve::model {

// Only for files that nobody changes. It must outlive what it has opened.
class HashingFiles final : public io::ForwardingFileSystem {
 public:
  // Files of up to `keep_bytes` in all are read when they are opened, and then served from memory.
  explicit HashingFiles(io::FileSystem& files, std::uint64_t keep_bytes = 0);
  ~HashingFiles() override;

  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override;
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override;

  class Hashes;

 private:
  std::unique_ptr<Hashes> hashes_;
};

// As sha256_of_prefix(), but of a file of HashingFiles it reads only what nobody has read yet.
Result<std::string> sha256_after_reading(const io::File& file, std::uint64_t length);

}  // namespace varve::model
