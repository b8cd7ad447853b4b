// SPDX-License-Identifier: MIT OR Apache-2.0
// One frame: header, the validity checks of section 3.2 in their order, and encoding. Knows no
// files; works on the zero-extended image of a segment.
#pragma once

#include <cstdint>
#include <optional>

#include "arena/codec/batch_mark.hpp"
#include "arena/codec/layout.hpp"
#include "base/assert.hpp"
#include "base/bytes.hpp"
#include "varve/result.hpp"

namespace varve::arena {

struct FrameHeader {
  std::uint32_t crc32 = 0;     // of the payload after decompression
  std::uint32_t raw_len = 0;   // bytes of the payload
  std::uint32_t comp_len = 0;  // bytes stored
  std::uint32_t seq = 0;       // advisory (section 5)

  bool compressed() const { return comp_len < raw_len; }
  std::uint64_t frame_bytes() const { return k_header_bytes + comp_len; }
  // What it takes to check it, as memory and as work, if the lengths are what they say.
  std::uint64_t claimed_bytes() const { return std::uint64_t{raw_len} + comp_len; }
  friend bool operator==(const FrameHeader&, const FrameHeader&) = default;
};

// What stands at an offset of a segment image.
enum class UnitKind : std::uint8_t {
  frame,
  marker,       // the end marker
  zero_header,  // the end before markers existed
  short_end,    // fewer than 16 bytes left
  invalid,
};

// The reason for a valid frame at which the log ends, because its batch lacks its last frames.
inline constexpr const char* k_unfinished_batch = "unfinished-batch";

// The outcome of steps 1 to 6 of section 3.2, which need the header alone. `frame` means: the
// lengths are possible; steps 7 and 8 have to look at the data.
struct HeaderCheck {
  UnitKind kind = UnitKind::short_end;
  FrameHeader header;
  Fault fault;  // set if kind is invalid; offset counts from the header
};

// Loads the four words of 16 bytes.
inline FrameHeader decode_header(const std::byte* bytes) {
  return {base::u32le(bytes + k_crc32_offset), base::u32le(bytes + k_raw_len_offset),
          base::u32le(bytes + k_comp_len_offset), base::u32le(bytes + k_seq_offset)};
}

// True only if check_header() would say `frame`, in the few instructions that nearly every header
// needs. It knows no marker and no reason.
inline bool is_frame_header(const FrameHeader& header, std::uint64_t room) {
  return header.raw_len <= k_max_payload_bytes && header.comp_len != 0 &&
         header.comp_len <= header.raw_len && header.raw_len <= k_max_lz4_ratio * header.comp_len &&
         header.comp_len + k_header_bytes <= room;
}

// Steps 2 to 6. `room` is the number of bytes from the header's first byte to the end of the
// segment image (L - o), at least 16.
inline HeaderCheck check_header(const FrameHeader& header, std::uint64_t room) {
  VARVE_ASSERT(room >= k_header_bytes);
  const auto invalid = [&](const char* word, std::uint64_t field, Number expected, Number actual) {
    return HeaderCheck{UnitKind::invalid, header, Fault{word, field, expected, actual}};
  };
  if (header.raw_len == 0 && header.comp_len == 0) {
    if (header.crc32 == 0 && header.seq == k_marker_seq) {
      return {UnitKind::marker, header, {}};
    }
    if (header.crc32 == 0 && header.seq == 0) {
      return {UnitKind::zero_header, header, {}};
    }
    return invalid(reason::k_both_lengths_zero, k_raw_len_offset, {}, {});
  }
  if (header.raw_len == 0 || header.raw_len > k_max_payload_bytes) {
    return invalid(reason::k_raw_len, k_raw_len_offset, Number::decimal(k_max_payload_bytes),
                   Number::decimal(header.raw_len));
  }
  if (header.comp_len == 0 || header.comp_len > header.raw_len) {
    return invalid(reason::k_comp_len, k_comp_len_offset, Number::decimal(header.raw_len),
                   Number::decimal(header.comp_len));
  }
  const std::uint64_t most = k_max_lz4_ratio * header.comp_len;
  if (header.compressed() && header.raw_len > most) {
    return invalid(reason::k_ratio, k_raw_len_offset, Number::decimal(most),
                   Number::decimal(header.raw_len));
  }
  if (header.comp_len > room - k_header_bytes) {
    return invalid(reason::k_bounds, k_comp_len_offset, Number::decimal(room - k_header_bytes),
                   Number::decimal(header.comp_len));
  }
  return {UnitKind::frame, header, {}};
}

// Steps 7 and 8. `data` are the comp_len stored bytes of a header that passed check_header; `room`
// is memory for raw_len bytes (may be null if the frame is not compressed). On success `payload`
// shows the payload: `data` itself, or what was decompressed into `room`.
std::optional<Fault> check_data(const FrameHeader& header, base::ByteSpan data, std::byte* room,
                                base::ByteSpan& payload);

// Stores the four words in 16 bytes.
void encode_header(const FrameHeader& header, std::byte* to);

enum class Lz4 : std::uint8_t { never, if_shorter };
// Writes the frame of a payload of 1..=k_max_payload_bytes bytes. `to` must have room for a header
// and the payload.
FrameHeader encode_frame(base::ByteSpan payload, std::uint32_t seq, Lz4 lz4, std::byte* to);
// Appends the frame of a payload of 1..=k_max_payload_bytes bytes: the LZ4 block if it is strictly
// shorter, else the payload itself. Gives the header.
FrameHeader append_frame(base::ByteSpan payload, std::uint32_t seq, base::Bytes& out);
// Appends a frame that is copied as it is stored.
void append_stored_frame(const FrameHeader& header, base::ByteSpan data, base::Bytes& out);
// Appends the 16 bytes of the end marker.
void append_marker(base::Bytes& out);

// True if a block of LZ4 may decode to exactly raw_len bytes: token lengths, match offsets and the
// end of the block all fit. Copies nothing, stops at the first misfit. Necessary, not sufficient.
// `steps` is increased by the number of sequences looked at.
bool lz4_block_plausible(base::ByteSpan block, std::uint64_t raw_len, std::uint64_t& steps);

/// Of the sequences of an LZ4 block.
inline constexpr std::size_t k_long_length = 15;  // a nibble that is continued by further bytes
inline constexpr std::size_t k_shortest_match = 4;

}  // namespace varve::arena
