// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/range_crc.hpp"

#include <algorithm>

#include "base/checksum.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_block_bytes = 4096;
// What is known never reaches further than this and one range: the search only goes forward.
constexpr std::uint64_t k_most_known_bytes = std::uint64_t{64} << 20;

}  // namespace

void RangeCrc::open(const io::File& file) {
  file_ = &file;
  base_ = 0;
  blocks_.clear();
}

Result<std::uint32_t> RangeCrc::extend(std::uint32_t before, std::uint64_t begin,
                                       std::uint64_t end) {
  if (end - begin <= k_block_bytes) {
    buffer_.resize(k_read_bytes);
    const auto bytes = std::span(buffer_).first(static_cast<std::size_t>(end - begin));
    VARVE_TRY(read_exactly(*file_, begin, bytes));
    return base::crc32c(bytes, before);
  }
  if (blocks_.empty() || begin < base_ || begin - base_ > k_most_known_bytes) {
    base_ = begin;
    blocks_.assign(1, 0);
  }
  VARVE_ASSIGN(const std::uint32_t to_end, up_to(end));
  VARVE_ASSIGN(const std::uint32_t to_begin, up_to(begin));
  // The share of what lies before `begin` is taken out, and that of `before` put in its place.
  return to_end ^ base::crc32c_combine(to_begin ^ before, 0, end - begin);
}

Result<std::uint32_t> RangeCrc::up_to(std::uint64_t offset) {
  VARVE_TRY(learn(offset));
  const std::uint64_t block = (offset - base_) / k_block_bytes;
  const std::uint64_t from = base_ + block * k_block_bytes;
  const auto rest = std::span(buffer_).first(static_cast<std::size_t>(offset - from));
  VARVE_TRY(read_exactly(*file_, from, rest));
  return base::crc32c(rest, blocks_[static_cast<std::size_t>(block)]);
}

Result<void> RangeCrc::learn(std::uint64_t offset) {
  buffer_.resize(k_read_bytes);
  const std::uint64_t wanted = (offset - base_) / k_block_bytes;
  while (blocks_.size() <= wanted) {
    const std::uint64_t known = blocks_.size() - 1;
    const auto count = static_cast<std::size_t>(
        std::min<std::uint64_t>(wanted - known, k_read_bytes / k_block_bytes));
    const auto bytes = std::span(buffer_).first(count * k_block_bytes);
    VARVE_TRY(read_exactly(*file_, base_ + known * k_block_bytes, bytes));
    for (std::size_t i = 0; i < count; ++i) {
      blocks_.push_back(
          base::crc32c(bytes.subspan(i * k_block_bytes, k_block_bytes), blocks_.back()));
    }
  }
  return {};
}

Result<bool> RangeCrc::record_matches(std::uint64_t offset, const RecordHeader& header) {
  const std::uint64_t payload_end = offset + k_record_header_bytes + header.payload_length;
  VARVE_ASSIGN(const std::uint32_t crc,
               extend(header.header_crc, offset + k_record_header_bytes, payload_end));
  std::byte stored[k_record_trailer_bytes];
  VARVE_TRY(read_exactly(*file_, payload_end, stored));
  return base::u32be(stored) == crc;
}

}  // namespace varve::tay
