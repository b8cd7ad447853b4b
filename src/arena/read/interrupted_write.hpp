// SPDX-License-Identifier: MIT OR Apache-2.0
// What a walk makes of the bytes that follow the finished batches of a standalone log. A power
// failure can leave any sectors of a write, but committed_end may be out of date, so valid frames
// after a gap are a torn tail only if one interrupted write explains them all.
#pragma once

#include "arena/read/batch_tail.hpp"

namespace varve::arena {

// A power failure keeps or loses each of these whole.
inline constexpr std::uint64_t k_sector_bytes = 512;

// Whether a sector of the unit with this header still has what it had before the unit was written:
// zeros, and its part of the end marker.
Result<bool> has_unwritten_sector(const SegmentImage& image, std::uint64_t offset,
                                  const FrameHeader& header);

// The unfinished batch at `tail.finished_end`, if its first frames are valid or later ones show it.
Result<std::optional<SegmentImage::Unfinished>> unfinished_batch_of(const SegmentImage& image,
                                                                    const BatchTail& tail);

// Follows fix_horizon() for the last segment. It puts the horizon between two batches, or notes in
// the image a write that nobody is finishing. It leaves a failed read for the walk to report.
void fix_batch_end(const StoreMap& map, SegmentImage& image);

}  // namespace varve::arena
