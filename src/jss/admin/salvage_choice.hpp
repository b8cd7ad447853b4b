// SPDX-License-Identifier: MIT OR Apache-2.0
// Which blocks of an archive `salvage` keeps where sequence numbers overlap: within a segment that
// lost bytes, or between segments, of which one may be another store's or an old copy.
#pragma once

#include <optional>
#include <vector>

#include "jss/admin/intact_segments.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/walker.hpp"

namespace varve::jss {

struct MemberChoice {
  std::optional<SegmentWalk> walk;  // of a segment among whose blocks was chosen
  std::vector<bool> stays;          // for each of its frames; empty if nothing speaks against any
  bool overlaps = false;            // its numbers reach over those of another segment
  std::uint64_t seq_behind = 0;     // no segment behind it that keeps rows begins below
};

// For each member. Among the blocks of segments that overlap, or whose footer cannot be trusted,
// the most rows win.
Result<std::vector<MemberChoice>> choose_rows(Archive& archive, const IntactSegments& intact,
                                              std::uint64_t max_memory_bytes);

}  // namespace varve::jss
