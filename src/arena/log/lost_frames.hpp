// SPDX-License-Identifier: MIT OR Apache-2.0
// How many records a damaged stretch of a segment has held.
#pragma once

#include <optional>

#include "arena/read/walker.hpp"

namespace varve::arena {

struct LostFrames {
  std::uint64_t count = 1;
  bool exact = true;  // else there may have been more
};

// The number of frames between two seqs, if there are any and they fit into `bytes`. Within a
// segment, a writer's seqs are consecutive.
std::optional<std::uint64_t> frames_between(std::uint32_t seq_before, std::uint32_t seq_after,
                                            std::uint64_t bytes);

// Counts by the bad frame's lengths, or by the seqs on both sides. `seq_before` is that of the
// valid frame before it in the segment, if known.
Result<LostFrames> count_lost_frames(const SegmentImage& image, const Damage& damage,
                                     std::optional<std::uint32_t> seq_before);

// The frames after the last damage of a closed segment: consecutive, and followed by its end marker
// and nothing else, which frames inside a payload are not.
struct ClosingRun {
  std::uint64_t offset = 0;
  std::uint32_t first_seq = 0;
  std::uint64_t frames = 0;
};
Result<std::optional<ClosingRun>> find_closing_run(const SegmentImage& image, std::uint64_t from);

}  // namespace varve::arena
