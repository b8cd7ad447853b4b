// SPDX-License-Identifier: MIT OR Apache-2.0
// What stands behind the ends of the segments before the last. Opening for writing leaves it alone,
// since no append will reach it; a compaction removes it with its segment.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "arena/write/write_back.hpp"

namespace varve::arena {

struct EarlierRemains {
  std::size_t position = 0;  // in StoreMap::segments
  Range range;
  // A valid frame is among them, or that could not be found out: they go only if the caller says
  // so.
  bool needs_consent = false;
};

// The first segment is read from the frame at `first_offset`.
// Errors: a frame before such an end does not hold (ErrorCode::damaged).
Result<std::vector<EarlierRemains>> find_earlier_remains(const StoreMap& map,
                                                         std::size_t first_position = 0,
                                                         std::size_t last_position = SIZE_MAX,
                                                         std::uint64_t first_offset = 0);

// ErrorCode::damaged, frames-behind-end, for the segment at `position`.
std::unexpected<Error> hidden_frames_error(const StoreMap& map, std::size_t position);

// That error if a segment has valid frames past its end and there is no consent. `behind_last`:
// such frames were left behind the end of the last segment.
Result<void> refuse_hidden_frames(const StoreMap& map, bool behind_last,
                                  std::span<const EarlierRemains> earlier, Consent consent);

}  // namespace varve::arena
