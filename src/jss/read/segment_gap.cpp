// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/segment_gap.hpp"

#include <utility>

#include "jss/read/block_reader.hpp"
#include "jss/read/scan_plan.hpp"
#include "jss/read/tail.hpp"

namespace varve::jss {

namespace {

// Bounds that include the first or the last row of a segment; max_seq is 0 if it has no rows.
Result<IndexEntry> edge_bounds(const OpenSegment& segment, bool first) {
  IndexEntry bounds;
  if (segment.trusted()) {
    bounds.min_seq = segment.head.header.min_seq;
    bounds.max_seq = segment.head.header.max_seq;
    bounds.min_witnessed_at = segment.head.header.min_witnessed_at;
    return bounds;
  }
  if (unreadable(segment.head)) {
    return bounds;
  }
  VARVE_ASSIGN(const SegmentWalk walk,
               walk_segment(*segment.file, segment.head, segment.footer.get(), {.live = true}));
  BlockReader reader(k_max_body_bytes);
  Block block;
  for (std::size_t step = 0; step < walk.frames.size() && bounds.max_seq == 0; ++step) {
    const std::size_t at = first ? step : walk.frames.size() - 1 - step;
    VARVE_ASSIGN(const auto fault, reader.read(segment, walk.frames[at], at, block));
    if (!fault) {
      bounds = implied_entry(walk.frames[at], block);
    }
  }
  return bounds;
}

}  // namespace

Result<std::optional<RowGap>> find_row_gap(std::size_t after, std::size_t count,
                                           const SegmentOpener& open) {
  RowGap gap;
  for (std::size_t at = after; at-- > 0 && gap.last_seq_before == 0;) {
    VARVE_ASSIGN(const auto segment, open(at));
    VARVE_ASSIGN(const IndexEntry bounds, edge_bounds(*segment, false));
    gap.last_seq_before = bounds.max_seq;
  }
  for (std::size_t at = after; at < count && gap.first_seq_after == 0; ++at) {
    VARVE_ASSIGN(const auto segment, open(at));
    VARVE_ASSIGN(const IndexEntry bounds, edge_bounds(*segment, true));
    gap.first_seq_after = bounds.min_seq;
    gap.first_time_after = bounds.min_witnessed_at;
  }
  // Rows that overlap are a different fault, which the callers detect.
  const bool consecutive =
      gap.first_seq_after != 0 && gap.first_seq_after - 1 <= gap.last_seq_before;
  return consecutive ? std::nullopt : std::optional(gap);
}

Result<std::vector<Finding>> missing_segments(Archive& archive, std::uint64_t first_seq,
                                              std::uint64_t last_seq) {
  const std::vector<Member>& members = archive.members();
  const SegmentOpener open = [&](std::size_t at) { return archive.open_segment(at, {}); };
  std::vector<Finding> findings;
  for (std::size_t at = 1; at < members.size(); ++at) {
    auto finding = missing_between(members[at - 1], members[at]);
    if (!finding) {
      continue;
    }
    VARVE_ASSIGN(const auto gap, find_row_gap(at, members.size(), open));
    if (gap && last_seq > gap->last_seq_before &&
        (gap->first_seq_after == 0 || first_seq < gap->first_seq_after)) {
      finding->severity = Severity::error;
      finding->verdict = Verdict::damaged;
      findings.push_back(*std::move(finding));
    }
  }
  return findings;
}

}  // namespace varve::jss
