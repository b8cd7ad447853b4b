// SPDX-License-Identifier: MIT OR Apache-2.0
// How the judge of losses (losses.hpp) decides. It reads the facts about a segment first, and these
// functions of the facts alone then say what is lost.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"

namespace varve::arena {

// A step between two seqs from this size on goes backwards.
inline constexpr std::uint32_t k_backwards_seqs = std::uint32_t{1} << 31;

struct Loss {
  std::uint64_t records = 0;  // that are proven to be gone
  bool exact = true;          // else there may be more
  bool unplanned = false;     // the segment ends where its writer had no reason to end it
  std::uint64_t hidden = 0;   // intact frames after the end, which a walk does not reach
  std::optional<std::uint64_t> resume = {};  // where the segment continues, if it does
  std::optional<std::uint64_t> next = {};    // the ordinal there, if the stored counts give it
  // A record whose number a reader may know can be gone, so that number must not be used again.
  // False for what a crash explains. LossJudge::at() does not set it.
  bool burns_numbers = false;

  bool any() const { return records != 0 || !exact; }
  // The ordinal of the first record after it, from that of the place where it begins.
  std::optional<std::uint64_t> ordinal_after(std::optional<std::uint64_t> before) const {
    return next || !exact || !before ? next : *before + records + hidden;
  }
};

inline constexpr Loss k_some_records{1, false};

// Bytes without a valid frame, and the frames that follow them.
struct Hole {
  RunEnd at;
  std::optional<std::uint64_t> end = {};  // of the bytes, if something valid stands there
  SeqRun after = {};
  Loss loss = {};
  bool by_seqs = false;  // only the seqs on its sides have counted it
};

struct SegmentFacts {
  bool bare = true;     // else seqs are advisory, and say nothing about the end of a segment
  bool closed = false;  // another segment follows
  std::uint64_t logical_bytes = 0;
  std::uint64_t early_bytes = 0;    // any frame would have fitted at an end up to here
  std::uint64_t durable_bytes = 0;  // a note shows that this many were durable
  SeqRun before = {};               // the frames before the first hole
  SeqRun next = {};                 // the first frames of the next segment
  // The ordinals at the first hole and of the next segment's first record. The latter is set only
  // if the last hole is the segment's end.
  std::optional<std::uint64_t> at_first_hole = {};
  std::optional<std::uint64_t> at_next_segment = {};
};

// Whether one run follows the other. A single odd seq on either side is outvoted.
bool is_continued(const SeqRun& before, const SeqRun& after);

// Returns the holes of one segment, which must ascend, each with its loss.
std::vector<Hole> judge_holes(SegmentFacts facts, std::vector<Hole> holes);

// Where the valid frames of the last segment end.
struct TailFacts {
  LogPlace end = {};
  std::optional<LogPlace> committed_end = {};
  LogPlace durable_end = {};       // the later of that and the place in `first_record`
  bool ends_inside_frame = false;  // the file does, in the frame at `end`
};

enum class TailLoss : std::uint8_t {
  none,          // a crash explains all that is missing
  file_was_cut,  // and nothing shows how far it was durable
  before_first_record,
  before_committed_end,
};

TailLoss judge_tail(const TailFacts& facts);

}  // namespace varve::arena
