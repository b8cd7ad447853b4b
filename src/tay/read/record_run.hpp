// SPDX-License-Identifier: MIT OR Apache-2.0
// The hot half of a walk: ordinary records that lie one behind the other in memory.
#pragma once

#include <cstdint>

#include "tay/read/walker.hpp"

namespace varve::tay {

// What of a walk is behind it, and how far it may go.
struct RecordRunState {
  std::uint64_t offset = 0;         // of the next record in its file
  std::uint64_t next_sequence = 0;  // 0: there can be none
  std::uint64_t records_left = 0;   // that may still come
  std::uint32_t crc = 0;            // over what was proven, continued
  bool wanted = true;               // false once the collector wants no more
};

// Proves records from the front of `bytes` on, hashing each byte once, and gives how many bytes
// they took. It ends before the first one that is not whole, not ordinary or not the next in
// sequence, and judges nothing: what stands there is for the walker to find out. Where the
// processor lacks the instructions, that is the first one.
std::size_t prove_records(ByteSpan bytes, const WalkRequest& request, RecordRunState& state);

}  // namespace varve::tay
