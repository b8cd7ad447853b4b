// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/codec/codec.hpp"

#include <algorithm>
#include <cstring>

#include "arena/codec/zero_extended_block.hpp"
#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "base/compression.hpp"
#include "base/endian.hpp"

namespace varve::arena {

namespace {

// True if the payload has as many zero bytes in a row as the shortest match has bytes.
bool has_zero_run(base::ByteSpan payload) {
  // Text has no zero byte at all, and nothing finds one faster.
  const void* first = std::memchr(payload.data(), 0, payload.size());
  if (first == nullptr) {
    return false;
  }
  constexpr std::ptrdiff_t k_step = 64;  // a loop of fixed length: compilers vectorise it
  const auto* at = static_cast<const std::uint8_t*>(first);
  const auto* end = reinterpret_cast<const std::uint8_t*>(payload.data() + payload.size());
  for (; end - at >= k_step + 3; at += k_step) {
    std::uint8_t found = 0;
    for (std::ptrdiff_t i = 0; i < k_step; ++i) {
      found |= static_cast<std::uint8_t>((at[i] | at[i + 1] | at[i + 2] | at[i + 3]) == 0);
    }
    if (found != 0) {
      return true;
    }
  }
  return std::search_n(at, end, 4, std::uint8_t{0}) != end;
}

// Whether the library at hand makes zeros of a match at distance 0, or refuses it. Tried out early
// and late in a block, since it copies in different ways there, and for lengths of each kind.
bool zero_distance_shows() {
  for (const std::size_t behind : {std::size_t{12}, std::size_t{200}}) {
    for (std::size_t match = 4; match < 100; ++match) {
      base::Bytes block;
      base::ByteWriter writer(block);
      writer.u8(static_cast<std::uint8_t>(0x10 + std::min<std::size_t>(match - 4, 15)));
      writer.u8('a');
      writer.zeros(2);
      if (match >= 19) {
        writer.u8(static_cast<std::uint8_t>(match - 19));
      }
      writer.u8(static_cast<std::uint8_t>(std::min<std::size_t>(behind, 15) << 4));
      if (behind >= 15) {
        writer.u8(static_cast<std::uint8_t>(behind - 15));
      }
      block.resize(block.size() + behind, std::byte{'b'});
      base::Bytes out(1 + match + behind, std::byte{'c'});
      if (base::lz4_decode(block, out) && !has_zero_run(out)) {
        return false;
      }
    }
  }
  return true;
}

// liblz4 takes a match distance of 0, which section 3.1 forbids, and makes zeros of the match. So
// payloads without a run of zeros need no walk over the tokens, which takes as long as decoding.
bool decode_block(base::ByteSpan block, std::span<std::byte> out) {
  static const bool shows = zero_distance_shows();
  if (!base::lz4_decode(block, out)) {
    return false;
  }
  std::uint64_t steps = 0;
  return (shows && !has_zero_run(out)) || lz4_block_plausible(block, out.size(), steps);
}

}  // namespace

std::optional<Fault> check_data(const FrameHeader& header, base::ByteSpan data, std::byte* room,
                                base::ByteSpan& payload) {
  VARVE_ASSERT(data.size() == header.comp_len);
  if (header.compressed()) {
    if (!decode_block(data, {room, header.raw_len})) {
      return Fault{reason::k_lz4, k_header_bytes, {}, {}};
    }
    payload = {room, header.raw_len};
  } else {
    payload = data;
  }
  const std::uint32_t crc = base::crc32(payload);
  if (crc != header.crc32) {
    return Fault{reason::k_crc, k_crc32_offset, Number::hex32(header.crc32), Number::hex32(crc)};
  }
  return std::nullopt;
}

void encode_header(const FrameHeader& header, std::byte* to) {
  base::store_le(to + k_crc32_offset, header.crc32);
  base::store_le(to + k_raw_len_offset, header.raw_len);
  base::store_le(to + k_comp_len_offset, header.comp_len);
  base::store_le(to + k_seq_offset, header.seq);
}

FrameHeader encode_frame(base::ByteSpan payload, std::uint32_t seq, Lz4 lz4, std::byte* to) {
  VARVE_ASSERT(!payload.empty() && payload.size() <= k_max_payload_bytes);
  std::byte* const data = to + k_header_bytes;
  std::size_t stored =
      lz4 == Lz4::never ? 0 : base::lz4_encode_to(payload, {data, payload.size() - 1});
  if (stored == 0) {
    std::copy(payload.begin(), payload.end(), data);
    stored = payload.size();
  }
  const FrameHeader header{base::crc32(payload), static_cast<std::uint32_t>(payload.size()),
                           static_cast<std::uint32_t>(stored), seq};
  encode_header(header, to);
  return header;
}

FrameHeader append_frame(base::ByteSpan payload, std::uint32_t seq, base::Bytes& out) {
  const std::size_t at = out.size();
  out.resize(at + k_header_bytes + payload.size());
  const FrameHeader header = encode_frame(payload, seq, Lz4::if_shorter, out.data() + at);
  out.resize(at + header.frame_bytes());
  return header;
}

void append_stored_frame(const FrameHeader& header, base::ByteSpan data, base::Bytes& out) {
  VARVE_ASSERT(data.size() == header.comp_len);
  const std::size_t at = out.size();
  out.resize(at + k_header_bytes);
  encode_header(header, out.data() + at);
  out.insert(out.end(), data.begin(), data.end());
}

void append_marker(base::Bytes& out) {
  base::ByteWriter writer(out);
  writer.zeros(k_seq_offset);
  writer.u32le(k_marker_seq);
}

namespace {

// The first bytes of a block of which the rest is zeros.
struct ZeroExtended {
  base::ByteSpan present;
  std::uint64_t total = 0;
  std::uint64_t size() const { return total; }
  std::byte operator[](std::uint64_t at) const {
    return at < present.size() ? present[at] : std::byte{0};
  }
};

std::uint64_t distance_at(base::ByteSpan block, std::size_t at) {
  return base::u16le(block.data() + at);
}
std::uint64_t distance_at(const ZeroExtended& block, std::size_t at) {
  return base::u8(block[at]) | std::uint64_t{base::u8(block[at + 1])} << 8U;
}

// Adds the continuation bytes of a length; false if the block ends inside.
template <class Block>
bool extend_length(Block block, std::size_t& at, std::uint64_t& length) {
  for (;;) {
    if (at >= block.size()) {
      return false;
    }
    const std::uint8_t more = base::u8(block[at++]);
    length += more;
    if (more != 255) {
      return true;
    }
  }
}

template <class Block>
bool plausible(Block block, std::uint64_t raw_len, std::uint64_t& steps) {
  std::size_t at = 0;
  std::uint64_t produced = 0;
  while (at < block.size()) {
    ++steps;
    const std::uint8_t token = base::u8(block[at++]);
    std::uint64_t literals = token >> 4;
    if (literals == k_long_length && !extend_length(block, at, literals)) {
      return false;
    }
    if (literals > block.size() - at) {
      return false;
    }
    at += literals;
    produced += literals;
    if (produced > raw_len) {
      return false;
    }
    if (at == block.size()) {
      return produced == raw_len;
    }
    if (block.size() - at < 2) {
      return false;
    }
    const std::uint64_t distance = distance_at(block, at);
    at += 2;
    if (distance == 0 || distance > produced) {
      return false;
    }
    std::uint64_t match = token & 15U;
    if (match == k_long_length && !extend_length(block, at, match)) {
      return false;
    }
    produced += match + k_shortest_match;
    if (produced > raw_len) {
      return false;
    }
  }
  return false;
}

}  // namespace

bool lz4_block_plausible(base::ByteSpan block, std::uint64_t raw_len, std::uint64_t& steps) {
  return plausible(block, raw_len, steps);
}

bool zero_extended_block_plausible(base::ByteSpan present, std::uint64_t block_bytes,
                                   std::uint64_t raw_len, std::uint64_t& steps) {
  return plausible(ZeroExtended{present, block_bytes}, raw_len, steps);
}

}  // namespace varve::arena
