// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/block_scan.hpp"

#include <algorithm>

#include "jss/read/active_bounds.hpp"
#include "jss/read/block_chooser.hpp"
#include "jss/read/early_stop.hpp"
#include "jss/read/lookup.hpp"
#include "jss/read/segment_gap.hpp"

namespace varve::jss {

namespace {

// What the walk found before the frame `at`, or after the last one if `at` is their count.
std::vector<Finding> walk_findings_at(const SegmentBlocks& blocks, std::size_t at) {
  std::vector<Finding> findings;
  if (!blocks.plan.segment) {
    return findings;
  }
  const SegmentFile& file = *blocks.plan.segment->file;
  const SegmentWalk& walk = blocks.plan.walk;
  const auto gap = std::ranges::lower_bound(walk.gaps, at, {}, &WalkGap::before_frame);
  if (gap != walk.gaps.end() && gap->before_frame == at) {
    findings.push_back(gap_finding(file, *gap));
  }
  if (at < walk.frames.size()) {
    if (walk.frames[at].prefix_differs()) {
      findings.push_back(prefix_finding(file, walk.frames[at], blocks.first_block + at));
    }
    return findings;
  }
  if (walk.too_many) {
    findings.push_back(too_many_finding(file, walk));
  }
  if (walk.tail != TailState::whole) {
    findings.push_back(tail_finding(file, walk));
  }
  return findings;
}

// What lies after the last frame is reported at the end of its segment. A backward scan reports
// damage there at the start, because it may hide newer rows and the caller may stop early.
void add_end_findings(const SegmentBlocks& blocks, bool reverse, bool at_start,
                      std::vector<Finding>& out) {
  for (Finding& finding : walk_findings_at(blocks, blocks.plan.walk.frames.size())) {
    if (at_start == (reverse && finding.verdict > Verdict::torn)) {
      out.push_back(std::move(finding));
    }
  }
}

}  // namespace

bool ScanStep::read(BlockReader& reader, Block& out) {
  if (!frame) {
    return false;
  }
  const MemberPlan& plan = segment->plan;
  auto fault = segment->fetch ? segment->fetch(reader, *frame, out)
                              : reader.read(*plan.segment, plan.walk.frames[*frame], block(), out);
  if (!fault) {
    error = std::move(fault).error();
    return false;
  }
  if (*fault) {
    findings.push_back(**std::move(fault));
    return false;
  }
  take(out.columns);
  return true;
}

void ScanStep::take(const BlockColumns& columns) {
  if (columns.rows != 0) {
    const auto [first, last] = std::minmax_element(columns.seq, columns.seq + columns.rows);
    rows = BlockRows{segment->label,
                     block(),
                     *first,
                     *last,
                     columns.witnessed_at[first - columns.seq],
                     columns.witnessed_at[last - columns.seq]};
  }
}

Result<std::optional<SegmentBlocks>> ArchiveSegments::next() {
  const std::vector<Member>& members = archive_.members();
  if (done_ == members.size()) {
    return std::nullopt;
  }
  const std::size_t step = done_++;
  const std::size_t member = options_.reverse ? members.size() - 1 - step : step;
  SegmentBlocks out;
  out.name = members[member].name;
  out.label = members[member].label;
  out.label_dictionary = members[member].label_dictionary;
  VARVE_TRY(select(member, out));
  if (options_.chooser != nullptr) {
    options_.chooser->choose(members[member], out);
  }
  skip_active_blocks(archive_, member, query_, out);
  if (options_.plan.lookup != nullptr) {
    options_.plan.lookup->make_do_without_index(member, out);
  }
  if (options_.early_stop != nullptr) {
    options_.early_stop->apply(archive_, member, out);
  }
  const MemberPlan& plan = out.plan;
  if (!options_.reverse && !plan.frames.empty() &&
      plan.frames.back() + 1 < plan.walk.frames.size()) {
    // A remote file then fetches nothing past this frame in advance.
    const FrameRef& last = plan.walk.frames[plan.frames.back()];
    plan.segment->file->file().read_ahead(last.offset, last.end() - last.offset);
  }
  if (options_.holes != Holes::none && step != options_.start.member) {
    VARVE_ASSIGN(auto hole, hole_in_query(archive_, options_.reverse ? member + 1 : member, query_,
                                          options_.holes == Holes::all));
    if (hole) {
      out.before.push_back(*std::move(hole));
    }
  }
  return out;
}

Result<void> ArchiveSegments::select(std::size_t member, SegmentBlocks& out) {
  const Place start = member == options_.start.member ? options_.start : Place();
  MemberPlan& plan = out.plan;
  if (start.blocks != 0) {
    PlanOptions rest = options_.plan;
    rest.walk.from = start.offset;
    VARVE_ASSIGN(plan, plan_member(archive_, member, query_, rest));
    if (plan.segment && plan.segment->head.state == SegmentState::active &&
        plan.walk.tail == TailState::whole && plan.walk.gaps.empty()) {
      out.first_block = start.blocks;
      return {};
    }
    // Only a walk over all frames can distinguish an unfinished footer from damage.
  }
  VARVE_ASSIGN(plan, plan_member(archive_, member, query_, options_.plan));
  // A segment that was sealed meanwhile may have merged blocks, which are numbered differently.
  if (plan.segment && plan.segment->head.state == SegmentState::active) {
    std::erase_if(plan.frames, [&](std::uint32_t frame) { return frame < start.blocks; });
  }
  return {};
}

Result<std::optional<ScanStep>> BlockScan::next() {
  ScanStep step;
  while (!step.frame && step.findings.empty() && !step.error) {
    step.segment = segment_;
    if (!segment_) {
      VARVE_ASSIGN(auto blocks, source_.next());
      if (!blocks) {
        return std::nullopt;
      }
      step.segment = segment_ = std::make_shared<const SegmentBlocks>(*std::move(blocks));
      position_ = 0;
      step.error = segment_->error;
      step.findings = segment_->before;
      if (const auto& opened = segment_->plan.segment) {
        step.findings.insert(step.findings.end(), opened->findings.begin(), opened->findings.end());
      }
      add_end_findings(*segment_, reverse_, true, step.findings);
    } else if (const auto& frames = segment_->plan.frames; position_ < frames.size()) {
      step.frame = frames[reverse_ ? frames.size() - 1 - position_ : position_];
      ++position_;
      step.findings = walk_findings_at(*segment_, *step.frame);
    } else {
      add_end_findings(*segment_, reverse_, false, step.findings);
      segment_.reset();
    }
  }
  return step;
}

void BlockScan::check_order(ScanStep& step) {
  if (!order_ || !step.rows) {
    return;
  }
  const auto follows = order_->follow(*step.rows);
  if (!follows && overlapping_ != follows.error().path) {
    overlapping_ = follows.error().path;
    step.findings.push_back(to_finding(follows.error()));
  }
}

}  // namespace varve::jss
