// SPDX-License-Identifier: MIT OR Apache-2.0
// A file as a salvage reads it, with the bytes that its checksums have corrected.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "io/forwarding.hpp"

namespace varve::kladde {

class CorrectedFile final : public io::ForwardingFile {
 public:
  using ForwardingFile::ForwardingFile;
  // Opens `path`, and fails as changed_while_read() if that is no longer `verified`.
  static Result<std::unique_ptr<CorrectedFile>> reopen(io::FileSystem& files,
                                                       const std::string& path,
                                                       const io::File& verified);

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override;
  Result<io::FileIdentity> identity() const override;
  // Corrects a table or data page if one flipped bit explains its checksum.
  Result<void> correct(std::uint64_t page);

  std::map<std::uint64_t, std::byte> bytes;  // by file offset
  std::unique_ptr<io::File> saved;           // if set, it supplies the pages after the headers
  bool completes_page = false;               // a partial last page continues with zeros
};

}  // namespace varve::kladde
