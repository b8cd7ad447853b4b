// SPDX-License-Identifier: MIT OR Apache-2.0
// Single frames with their length prefixes, to put segments together that no writer would write.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/compression.hpp"
#include "base/endian.hpp"
#include "fixture_rows.hpp"
#include "jss/codec/press.hpp"
#include "tests/support.hpp"

namespace varve::jss::test {

inline std::string with_prefix(std::string_view frame) {
  std::string out(k_length_prefix_bytes, '\0');
  base::store_le(out.data(), std::uint64_t{frame.size()});
  return out += frame;
}

// The frame that begins at `offset`, with its prefix.
inline std::string frame_at(const std::string& segment, std::size_t offset) {
  return segment.substr(offset, k_length_prefix_bytes + base::u64le(segment.data() + offset));
}
inline std::string first_frame(const std::string& segment) {
  return frame_at(segment, k_first_frame_offset);
}

inline std::string block_of(const std::vector<Row>& rows) {
  BlockBuilder builder;
  for (const Row& row : rows) {
    EXPECT_EQ(builder.append(row.event()), std::nullopt);
  }
  base::ZstdEncoder encoder(k_compression_level);
  base::Bytes scratch;
  PressedBlock pressed;
  press_block(builder, encoder, scratch, pressed);
  return std::string(base::as_text(pressed.bytes));
}

// A block without rows, as compaction leaves it.
inline std::string empty_block() { return block_of({}); }

// The block of a frame in one that carries no checksum of its content.
inline std::string without_checksum(const std::string& prefix_and_frame) {
  base::Buffer body;
  EXPECT_EQ(base::ZstdDecoder().decode(
                base::as_bytes(prefix_and_frame).subspan(k_length_prefix_bytes), 1 << 20, body),
            base::CodecStatus::ok);
  std::string frame("\x28\xb5\x2f\xfd\xa0", 5);
  const auto size = static_cast<std::uint32_t>(body.size());
  frame.resize(12);
  base::store_le(frame.data() + 5, size);
  for (std::size_t i = 0; i < 3; ++i) {  // one raw block, the last
    frame[9 + i] = static_cast<char>((size << 3 | 1) >> (8 * i));
  }
  return with_prefix(frame + std::string(base::as_text(body.span())));
}

}  // namespace varve::jss::test
