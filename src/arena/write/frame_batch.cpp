// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/frame_batch.hpp"

#include <algorithm>

#include "arena/codec/batch_mark.hpp"
#include "base/endian.hpp"

namespace varve::arena {

// Two failures in a row suggest encrypted or compressed data. Every 16th payload is still tried,
// and so is one of another size, which is probably of another kind.
bool FrameBatch::is_worth_compressing(std::size_t payload_bytes) const {
  constexpr std::size_t k_min_failures = 2;
  constexpr std::size_t k_sample_distance = 16;
  const std::size_t slack = tried_bytes_ / 4;
  const bool is_similar =
      payload_bytes + slack >= tried_bytes_ && payload_bytes <= tried_bytes_ + slack;
  return unshrunk_ < k_min_failures || unshrunk_ % k_sample_distance == 0 || !is_similar;
}

void FrameBatch::add(base::ByteSpan payload, Compression compression) {
  const std::size_t at = buffer_.size();
  // The end marker needs room too.
  if (const std::size_t needed = at + payload.size() + 2 * k_header_bytes;
      needed > buffer_.capacity()) {
    buffer_.reserve(std::max(needed, 2 * buffer_.capacity()));
  }
  const bool tries = compression == Compression::each || is_worth_compressing(payload.size());
  const FrameHeader header =
      encode_frame(payload, 0, tries ? Lz4::if_shorter : Lz4::never, buffer_.data() + at);
  buffer_.set_size(at + header.frame_bytes());
  ++count_;
  unshrunk_ = header.compressed() ? 0 : unshrunk_ + 1;
  tried_bytes_ = tries ? payload.size() : tried_bytes_;
}

void FrameBatch::clear() {
  buffer_.set_size(0);
  count_ = unshrunk_ = tried_bytes_ = 0;
}

base::ByteSpan FrameBatch::seal(std::uint32_t first_count) {
  VARVE_ASSERT(count_ != 0);
  std::byte* frame = buffer_.data();
  for (std::size_t index = 0; index < count_; ++index) {
    base::store_le(frame + k_seq_offset, seq_of(first_count++, following_in_batch(index, count_)));
    frame += decode_header(frame).frame_bytes();
  }
  encode_header({.seq = k_marker_seq}, frame);
  return {buffer_.data(), buffer_.size() + k_header_bytes};
}

}  // namespace varve::arena
