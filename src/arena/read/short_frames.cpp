// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/short_frames.hpp"

#include <cstring>

#include "arena/codec/codec.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"

namespace varve::arena {

namespace {

constexpr std::size_t k_step_bytes_copied = 16;
static_assert(k_copy_slack_bytes >= 2 * k_step_bytes_copied);

// The rules for the end of a block (LZ4's own description of the format): the last match begins 12
// bytes before the end of the payload or earlier, and the last 5 bytes are literals. So behind
// literals that are not the last stand a distance, a token and five literals at least.
constexpr std::ptrdiff_t k_last_match_bytes = 12;
constexpr std::ptrdiff_t k_last_literals = 5;
constexpr std::size_t k_least_behind = 2 + 1 + k_last_literals;

// Two steps at least, so that nearly all lengths go the same way.
inline void copy_steps(std::byte* to, const std::byte* from, std::size_t size) {
  constexpr std::size_t k_step = k_step_bytes_copied;
  std::memcpy(to, from, k_step);
  std::memcpy(to + k_step, from + k_step, k_step);
  for (std::size_t done = 2 * k_step; done < size; done += k_step) {
    std::memcpy(to + done, from + done, k_step);
  }
}

// Adds the continuation bytes of a length; false if nothing follows them in the block.
inline bool add_length_bytes(const std::byte*& at, const std::byte* end, std::size_t& length) {
  while (at < end) {
    const std::uint8_t more = base::u8(*at++);
    length += more;
    if (more != 255) {
      return at < end;
    }
  }
  return false;
}

}  // namespace

bool decode_short_block(base::ByteSpan block, std::byte* out, std::size_t raw_len) {
  const std::byte* at = block.data();
  const std::byte* const end = at + block.size();
  std::byte* to = out;
  std::byte* const full = out + raw_len;
  for (;;) {  // a sequence: literals, then a match; `at` is in front of the end
    const std::uint8_t token = base::u8(*at++);
    std::size_t literals = token >> 4;
    if (literals == k_long_length && !add_length_bytes(at, end, literals)) {
      return false;
    }
    const auto left = static_cast<std::size_t>(end - at);
    const auto room = static_cast<std::size_t>(full - to);
    if (literals + k_least_behind > left || literals > room) {
      if (literals != left || literals != room) {
        return false;
      }
      copy_steps(to, at, literals);
      return true;
    }
    copy_steps(to, at, literals);
    at += literals;
    to += literals;
    const std::size_t distance = base::u16le(at);
    at += 2;
    std::size_t match = token & 15U;
    if (match == k_long_length && !add_length_bytes(at, end, match)) {
      return false;
    }
    match += k_shortest_match;
    if (full - to < k_last_match_bytes ||
        static_cast<std::ptrdiff_t>(match) + k_last_literals > full - to ||
        distance - 1 >= static_cast<std::size_t>(to - out)) {  // 0 is no distance either
      return false;
    }
    if (distance >= k_step_bytes_copied) {
      copy_steps(to, to - distance, match);
    } else {
      const std::byte* const from = to - distance;
      for (std::size_t i = 0; i < match; ++i) {  // the copy reads what it has written
        to[i] = from[i];
      }
    }
    to += match;
  }
}

bool ShortFrames::add(const FrameHeader& header, base::ByteSpan data) {
  if (header.raw_len > k_short_bytes) {
    return false;
  }
  if (!header.compressed()) {
    row_[count_++] = {data, header.crc32};
    return true;
  }
  std::byte* room = room_.data() + used_;
  if (!decode_short_block(data, room, header.raw_len)) {
    return false;
  }
  row_[count_++] = {{room, header.raw_len}, header.crc32};
  used_ += header.raw_len;
  return true;
}

std::size_t ShortFrames::settle() {
  std::size_t good = 0;
  while (good < count_ && base::crc32(row_[good].payload) == row_[good].crc32) {
    ++good;
  }
  count_ = 0;
  used_ = 0;
  return good;
}

}  // namespace varve::arena
