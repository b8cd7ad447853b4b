// SPDX-License-Identifier: MIT OR Apache-2.0
// How many journal records the flushes up to a header have folded. A reader that resumes needs this
// after the journal's pages are gone. It is stored in the slot's padding, which other readers
// ignore and other writers replace with zeros:
//
//   0   u64  since_epoch
//   8   u64  records
//   16  u32  CRC-32C of these 16 bytes, continued from the slot's checksum
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "kladde/codec/codec.hpp"

namespace varve::kladde {

struct RecordCount {
  std::uint64_t since_epoch = 0;  // of the last header without a count
  std::uint64_t records = 0;
};

inline constexpr std::size_t k_record_count_bytes = 20;
// The most content that leaves space for the count.
inline constexpr std::size_t k_max_counted_content = k_max_header_content - k_record_count_bytes;

namespace detail {
// `stored` directly follows the slot's checksum.
inline std::uint32_t record_count_crc(const std::byte* stored) {
  return base::crc32c({stored, 16}, base::u32le(stored - k_page_crc_bytes));
}
}  // namespace detail

// Adds the count to an encoded slot with at most k_max_counted_content bytes of content.
inline void encode_record_count(std::span<std::byte, k_page_bytes> page, std::size_t content_bytes,
                                const RecordCount& count) {
  std::byte* const stored = page.data() + k_slot_content_offset + content_bytes + k_page_crc_bytes;
  base::store_le(stored, count.since_epoch);
  base::store_le(stored + 8, count.records);
  base::store_le(stored + 16, detail::record_count_crc(stored));
}

// Whether a valid slot has bytes in the place of a count that fail its checksum.
inline bool has_corrupt_record_count(const Slot& slot, base::ByteSpan page) {
  if (slot.content_bytes > k_max_counted_content) {
    return false;
  }
  const base::ByteSpan stored = page.subspan(
      k_slot_content_offset + slot.content_bytes + k_page_crc_bytes, k_record_count_bytes);
  return base::u32le(stored.data() + 16) != detail::record_count_crc(stored.data()) &&
         std::ranges::any_of(stored, [](std::byte b) { return b != std::byte{0}; });
}

// Of a valid slot. Without a count, a new one begins at its header.
inline RecordCount decode_record_count(const Slot& slot, base::ByteSpan page) {
  constexpr std::uint64_t k_max_records = std::uint64_t{1} << 56;
  const RecordCount none{slot.header.epoch, 0};
  if (slot.content_bytes > k_max_counted_content) {
    return none;
  }
  const std::byte* const stored =
      page.data() + k_slot_content_offset + slot.content_bytes + k_page_crc_bytes;
  const RecordCount count{base::u64le(stored), base::u64le(stored + 8)};
  const bool valid = base::u32le(stored + 16) == detail::record_count_crc(stored) &&
                     count.since_epoch < slot.header.epoch && count.records < k_max_records;
  return valid ? count : none;
}

}  // namespace varve::kladde
