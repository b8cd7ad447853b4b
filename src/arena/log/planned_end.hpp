// SPDX-License-Identifier: MIT OR Apache-2.0
// Tells a segment that its writer ended early from one that has lost its last records.
#pragma once

#include "arena/read/log_walk.hpp"

namespace varve::arena {

// Whether a segment before the last has frames and then a marker, and the next continues its seqs.
// A lost tail leaves no marker, and an outdated copy of the file leaves a gap in the seqs.
Result<bool> is_planned_end(const SegmentContext& segment, const SegmentEnd& end);

// How many records of a bare log precede the place, if the stored counts or the frames establish
// it.
std::optional<std::uint64_t> ordinal_at(const StoreMap& map, LogPlace place);

// Whether the stored counts or a lazy drop prove that a closed segment once continued past `end`.
bool has_lost_its_end(const SegmentContext& segment, const SegmentEnd& end);

}  // namespace varve::arena
