// SPDX-License-Identifier: MIT OR Apache-2.0
// A file system that counts what is done to the files opened through it.
#pragma once

#include "io/forwarding.hpp"

namespace varve::kladde::test {

class CountingFiles final : public io::ForwardingFileSystem {
 public:
  struct FileTraffic {
    std::uint64_t opens = 0;
    std::uint64_t reads = 0;
    std::uint64_t read_bytes = 0;
    std::uint64_t written_bytes = 0;
  };
  using ForwardingFileSystem::ForwardingFileSystem;
  // Since the last call.
  FileTraffic take() { return std::exchange(counts_, {}); }

  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override {
    VARVE_ASSIGN(auto file, inner().open_file(path, mode));
    ++counts_.opens;
    return std::make_unique<File>(std::move(file), counts_);
  }

 private:
  struct File final : io::ForwardingFile {
    File(std::unique_ptr<io::File> file, FileTraffic& all)
        : ForwardingFile(std::move(file)), counts(all) {}
    Result<std::size_t> read_at(std::span<std::byte> out, std::uint64_t offset) const override {
      ++counts.reads;
      counts.read_bytes += out.size();
      return inner().read_at(out, offset);
    }
    Result<void> write_at(std::span<const std::byte> bytes, std::uint64_t offset) override {
      counts.written_bytes += bytes.size();
      return inner().write_at(bytes, offset);
    }
    FileTraffic& counts;
  };
  FileTraffic counts_;
};

}  // namespace varve::kladde::test
