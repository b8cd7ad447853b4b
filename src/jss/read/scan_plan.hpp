// SPDX-License-Identifier: MIT OR Apache-2.0
// What a scan reads of one member, and why: the part that `scan` and `cat --plan` share.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "jss/read/archive.hpp"
#include "jss/read/select.hpp"
#include "jss/read/walker.hpp"

namespace varve::jss {

class Lookup;

// True if nothing can be read although there are bytes: another version of the format.
bool unreadable(const SegmentHead& head);

struct MemberPlan {
  SkipReason skip = SkipReason::none;    // why the whole member is left out
  std::shared_ptr<OpenSegment> segment;  // null if it is
  SegmentWalk walk;
  BlockSelection selection;  // of a trusted segment; else all frames are read
  // Ordinals in walk.frames of the frames to read, ascending.
  std::vector<std::uint32_t> frames;
  bool by_side_index = false;  // it chose the frames, and `selection` is empty
};

struct PlanOptions {
  WalkOptions walk;
  bool strict = false;
  Lookup* lookup = nullptr;  // of the query; may be null
};

// Sets the frames of a plan that has its segment and walk.
Result<void> choose_frames(MemberPlan& plan, const RowQuery& query);

// Decides about one member. The header of a sealed segment excludes it only once its bounds
// are verified, so that a flipped bit never hides rows.
Result<MemberPlan> plan_member(Archive& archive, std::size_t member, const RowQuery& query,
                               const PlanOptions& options);

}  // namespace varve::jss
