// SPDX-License-Identifier: MIT OR Apache-2.0
// Proving short frames whose payloads nobody wants to see, a row at a time: all are decoded, then
// all are hashed. One by one each would wait until what it hashes has been written, and calls and
// exact copies at the end of a buffer would cost as much as the work.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "arena/codec/codec.hpp"
#include "base/apart.hpp"
#include "base/bytes.hpp"

namespace varve::arena {

// Copies go in whole steps: what may be read behind a block, and written behind its payload.
inline constexpr std::size_t k_copy_slack_bytes = 32;

// Decodes an LZ4 block to exactly `raw_len` bytes. False if it does not, and for blocks that no
// compressor makes: whether they are valid is for check_data() to say.
bool decode_short_block(base::ByteSpan block, std::byte* out, std::size_t raw_len);

// One a thread.
class ShortFrames {
 public:
  // Whether the row has no room for another frame.
  bool full() const {
    return count_ == k_row || used_ + k_short_bytes + k_copy_slack_bytes > k_room_bytes;
  }
  // Adds a frame whose lengths are possible, and decodes it. False if it is long, unusual or bad:
  // check_data() has to say which. `data` can be read k_copy_slack_bytes behind its end, and stays
  // there until settle().
  bool add(const FrameHeader& header, base::ByteSpan data);
  // How many frames of the row hold, from its first to one that does not. Empties the row.
  std::size_t settle();

 private:
  static constexpr std::size_t k_row = 32;
  static constexpr std::uint32_t k_short_bytes = 1024;
  static constexpr std::size_t k_room_bytes = std::size_t{16} << 10;
  struct Decoded {
    base::ByteSpan payload;
    std::uint32_t crc32;
  };
  std::size_t count_ = 0;
  std::size_t used_ = 0;
  std::array<Decoded, k_row> row_;
  alignas(base::k_apart_bytes) std::array<std::byte, k_room_bytes> room_;
};

}  // namespace varve::arena
