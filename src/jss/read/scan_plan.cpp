// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/scan_plan.hpp"

#include <numeric>
#include <utility>

#include "jss/read/archive_memory.hpp"
#include "jss/read/lookup.hpp"

namespace varve::jss {

bool unreadable(const SegmentHead& head) {
  return head.fault && head.fault->verdict == Verdict::unknown;
}

Result<void> choose_frames(MemberPlan& plan, const RowQuery& query) {
  if (plan.segment->trusted()) {
    VARVE_ASSIGN(plan.selection, select_blocks(*plan.segment, query));
    plan.frames = plan.selection.blocks;
    if (plan.selection.segment_bloom_denies) {
      plan.skip = SkipReason::bloom;
    }
    return {};
  }
  plan.frames.resize(plan.walk.frames.size());
  std::iota(plan.frames.begin(), plan.frames.end(), 0U);
  return {};
}

Result<MemberPlan> plan_member(Archive& archive, std::size_t member, const RowQuery& query,
                               const PlanOptions& options) {
  MemberPlan plan;
  const SegmentHead& head = archive.members()[member].head;
  if (head.state == SegmentState::sealed) {
    plan.skip = skip_by_header(head.header, query);
    if (plan.skip != SkipReason::none) {
      VARVE_ASSIGN(const bool believed, archive.bounds_verified(member));
      if (believed) {
        return plan;
      }
      plan.skip = SkipReason::none;
    }
  }
  std::optional<Nomination> nominated;
  if (options.lookup != nullptr && head.state == SegmentState::sealed) {
    nominated = options.lookup->nominate(member);
    if (options.lookup->excludes(archive.members()[member], nominated)) {
      plan.skip = SkipReason::keys;
      return plan;
    }
  }
  if (nominated) {
    if (auto by_checksums = options.lookup->plan_by_checksums(member, *nominated, options.walk)) {
      return *std::move(by_checksums);
    }
  }
  VARVE_ASSIGN(plan.segment,
               archive.open_segment(member, {.first_only = options.strict,
                                             .keep_bytes = query.filter.has_dids(),
                                             .few_blocks = nominated.has_value(),
                                             .max_memory_bytes = options.walk.max_memory_bytes}));
  if (unreadable(plan.segment->head)) {
    return plan;
  }
  VARVE_ASSIGN(plan.walk, walk_segment(*plan.segment->file, plan.segment->head,
                                       plan.segment->footer.get(), options.walk));
  // A member that is not pinned can be replaced at any time.
  if (nominated && plan.segment->trusted() && nominated->index.describes(plan.segment->head)) {
    VARVE_ASSIGN(plan.frames, options.lookup->blocks(*plan.segment, nominated->blocks));
    plan.by_side_index = true;
    return plan;
  }
  if (archive.memory() != nullptr && plan.segment->head.state == SegmentState::active &&
      !query.takes_all()) {
    VARVE_ASSIGN(const FrameList known,
                 archive.memory()->frames(*plan.segment, plan.walk, options.walk.max_memory_bytes));
    plan.frames = select_frames(known, query);
    return plan;
  }
  VARVE_TRY(choose_frames(plan, options.lookup != nullptr ? options.lookup->block_query() : query));
  return plan;
}

}  // namespace varve::jss
