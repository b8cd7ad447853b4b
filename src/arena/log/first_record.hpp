// SPDX-License-Identifier: MIT OR Apache-2.0
// The file first_record, in which a lazy drop notes where the log now starts.
//
//   byte 0     slot 0:  generation id | ordinal | offset | segment (4 bytes) | CRC-32 (4 bytes)
//   byte 512   slot 1
//
// Of the valid slots that name the live generation, the one with the higher ordinal counts. A
// writer overwrites the other, so a torn write leaves the previous start. It prepares the start of
// a new generation in the same way, and that takes effect with CURRENT. Without a slot that counts,
// the log starts at its first frame: a fault of this file can repeat records, but never hides one.
#pragma once

#include <optional>
#include <string>

#include "arena/codec/layout.hpp"
#include "base/bytes.hpp"

namespace varve::arena {

inline constexpr std::size_t k_first_record_slot_bytes = 512;
inline constexpr std::size_t k_first_record_bytes = k_first_record_slot_bytes + 32;

struct FirstRecord : RecordMark {
  std::size_t free_slot = 0;  // the one to write next
};

// nullopt if no slot is valid.
std::optional<FirstRecord> parse_first_record(base::ByteSpan file, std::string_view generation);
std::string first_record_slot(std::string_view generation, const RecordMark& start);

}  // namespace varve::arena
