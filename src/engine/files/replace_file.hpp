// SPDX-License-Identifier: MIT OR Apache-2.0
// A SafeChange that gives a staged file its name, in place of an old file or as a new one.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.hpp"
#include "engine/files/safe_change.hpp"
#include "io/publish.hpp"

namespace varve::model {

// `build` writes `staged`, and `verify` reads it back. After a failure of either, `name` is
// unchanged and the caller's `staged` removes itself.
Result<void> replace_file(io::StagedFile& staged, std::string_view name, io::Replace replace,
                          SafeChange::Step build, SafeChange::Step verify);

// The error of a `verify` step: ErrorCode::io with the reason "read-back". `how` may be empty.
std::unexpected<Error> reads_back_wrong(const std::string& path, std::string_view how = {});

// Writes a file from front to back, for content that has no checksums of its own.
class CheckedWriter {
 public:
  // The bytes before `offset` are already there, and are not checked.
  explicit CheckedWriter(std::uint64_t offset = 0) : begin_(offset), end_(offset) {}

  Result<void> append(io::File& file, base::ByteSpan bytes);
  // Fails unless the file ends with exactly what was appended.
  Result<void> read_back(const io::File& file) const;
  std::uint64_t end() const { return end_; }

 private:
  std::uint64_t begin_;
  std::uint64_t end_;
  std::uint32_t crc_ = 0;
};

}  // namespace varve::model
