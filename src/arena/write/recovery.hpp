// SPDX-License-Identifier: MIT OR Apache-2.0
// Opening a journal for writing (section 7): where the log ends, whether that may be trusted, and
// what is written back. Deciding comes first and changes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "arena/read/findings.hpp"
#include "arena/read/walker.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

// What becomes of a log with valid frames or a marker after a bad frame or after its end.
enum class BrokenTail : std::uint8_t { refuse, cut };

// What section 7 step 5 and 6 say about the final segment.
struct TailState {
  enum class Kind : std::uint8_t { marker, zero_header, short_end, torn };
  Kind kind = Kind::zero_header;
  std::uint64_t frames = 0;
  std::uint64_t end = 0;         // write_offset
  std::uint32_t next_seq = 0;    // section 5
  RunEnd bad;                    // the invalid frame, if torn
  std::uint64_t torn_bytes = 0;  // from the bad frame to the last non-zero byte
  std::optional<Error> waived;   // the refusal that BrokenTail::cut turned into a torn tail
  bool passed_damage = false;    // among the records that were dropped lazily
};

// "end marker", "zero header", "fewer than 16 bytes left", "torn tail".
std::string_view to_text(TailState::Kind kind);

// Walks the final segment. Committed damage is the error corrupt-committed (ErrorCode::damaged),
// whose message names the reason and the proof; a search given up is ErrorCode::limit; an append
// seen halfway, without the lock, is ErrorCode::locked. Damage before `start`, the place of a lazy
// drop in this segment, is passed.
Result<TailState> examine_tail(const SegmentImage& image, const WalkOptions& options,
                               BrokenTail broken = BrokenTail::refuse,
                               const RecordMark& start = {});

}  // namespace varve::arena
