// SPDX-License-Identifier: MIT OR Apache-2.0
// CRC-32C of any range of a file, for a search that tries many overlapping ranges: each byte is
// hashed a bounded number of times, however long the ranges are.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.hpp"
#include "tay/codec/record.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

class RangeCrc {
 public:
  // `file` must outlive the use. What was learned of another file is forgotten.
  void open(const io::File& file);
  // The CRC of what `before` is the CRC of, followed by the file's [begin, end). Errors: as of
  // read_exactly.
  Result<std::uint32_t> extend(std::uint32_t before, std::uint64_t begin, std::uint64_t end);
  // Whether the record with this header, which lies at `offset` and within the file, matches the
  // checksum at its end.
  Result<bool> record_matches(std::uint64_t offset, const RecordHeader& header);

 private:
  // Over [base_, offset).
  Result<std::uint32_t> up_to(std::uint64_t offset);
  Result<void> learn(std::uint64_t offset);

  const io::File* file_ = nullptr;
  std::uint64_t base_ = 0;
  std::vector<std::uint32_t> blocks_;  // [i]: over [base_, base_ + i blocks)
  base::Bytes buffer_;
};

}  // namespace varve::tay
