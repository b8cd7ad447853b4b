// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/segment_gap.hpp"

#include <algorithm>
#include <utility>

#include "jss/codec/names.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/scan_plan.hpp"
#include "jss/read/tail.hpp"
#include "model/cursor.hpp"

namespace varve::jss {

namespace {

// Bounds that include the first or the last row of a segment; max_seq is 0 if it has no rows.
Result<IndexEntry> edge_bounds(Archive& archive, std::size_t member, bool first) {
  VARVE_ASSIGN(const auto opened, archive.open_segment(member, {}));
  const OpenSegment& segment = *opened;
  IndexEntry bounds;
  if (segment.trusted()) {
    bounds.min_seq = segment.head.header.min_seq;
    bounds.max_seq = segment.head.header.max_seq;
    bounds.min_witnessed_at = segment.head.header.min_witnessed_at;
    bounds.max_witnessed_at = segment.head.header.max_witnessed_at;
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

// The lowest seq that an archive without its oldest segments answers for; 0 if that is unknown.
Result<std::uint64_t> first_kept_seq(Archive& archive) {
  const std::vector<Member>& members = archive.members();
  VARVE_ASSIGN(const auto removed, read_removed_segment(*archive.directory()));
  if (removed && removed->number + 1 == members.front().number) {
    return removed->max_seq + 1;
  }
  for (std::size_t at = 0; at < members.size(); ++at) {
    if (const SegmentHead& head = members[at].head;
        head.state == SegmentState::sealed && head.header.max_seq != 0) {
      return head.header.min_seq;
    }
    VARVE_ASSIGN(const IndexEntry bounds, edge_bounds(archive, at, true));
    if (bounds.max_seq != 0) {
      return bounds.min_seq;
    }
  }
  return 0;
}

}  // namespace

std::vector<model::SegmentBounds> sealed_bounds(const Archive& archive) {
  return archive.outline()->sealed;
}

model::Gap RowGap::gap(std::string cause) const {
  model::Gap out{.first = last_seq_before + 1, .cause = std::move(cause)};
  if (last_seq_before != 0) {
    out.since_us = last_time_before;
  }
  if (first_seq_after != 0) {
    out.last = first_seq_after - 1;
    out.until_us = first_time_after;
  }
  return out;
}

Result<std::optional<RowGap>> find_row_gap(Archive& archive, std::size_t after) {
  RowGap gap;
  for (std::size_t at = after; at-- > 0 && gap.last_seq_before == 0;) {
    VARVE_ASSIGN(const IndexEntry bounds, edge_bounds(archive, at, false));
    gap.last_seq_before = bounds.max_seq;
    gap.last_time_before = bounds.max_witnessed_at;
  }
  for (std::size_t at = after; at < archive.members().size() && gap.first_seq_after == 0; ++at) {
    VARVE_ASSIGN(const IndexEntry bounds, edge_bounds(archive, at, true));
    gap.first_seq_after = bounds.min_seq;
    gap.first_time_after = bounds.min_witnessed_at;
  }
  // Rows that overlap are a different fault, which the callers detect.
  const bool consecutive =
      gap.first_seq_after != 0 && gap.first_seq_after - 1 <= gap.last_seq_before;
  return consecutive ? std::nullopt : std::optional(gap);
}

Result<std::optional<Hole>> hole_before(Archive& archive, std::size_t member) {
  if (member == 0) {
    return std::nullopt;
  }
  const Member& before = archive.members()[member - 1];
  const Member& after = archive.members()[member];
  auto finding = missing_between(before, after);
  const bool only_unsealed = !finding && before.head.state == SegmentState::active;
  if (only_unsealed) {
    finding =
        make_finding(model::k_hole_reason, k_stage_verify, after.name, 0, 0, "segment",
                     before.label + " is not sealed, although " + after.label + " follows it");
  }
  if (!finding) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const auto rows, find_row_gap(archive, member));
  // Until a row follows an unsealed segment, nothing suggests that it lacks any.
  if (!rows || (only_unsealed && rows->first_seq_after == 0)) {
    return std::nullopt;
  }
  Hole hole{rows->gap(finding->message), *std::move(finding)};
  hole.finding.severity = Severity::error;
  hole.finding.verdict = Verdict::damaged;
  hole.finding.message = hole.gap.text();
  const auto listed = std::ranges::find_if(
      archive.gaps(), [&](const model::Gap& gap) { return gap.covers(hole.gap); });
  if (listed != archive.gaps().end()) {
    hole.gap.recorded = true;
    hole.gap.state = listed->state;
  }
  return hole;
}

Result<std::optional<Finding>> hole_in_query(Archive& archive, std::size_t member,
                                             const RowQuery& query, bool also_recorded) {
  VARVE_ASSIGN(auto hole, hole_before(archive, member));
  const Predicate ranges{query.seq_first, query.seq_last, query.since_us, query.until_us, {}};
  if (!hole || (hole->gap.recorded && !also_recorded) || !hole->gap.may_hold(ranges)) {
    return std::nullopt;
  }
  return std::move(hole->finding);
}

Result<model::LogExtent> outer_extent(Archive& archive) {
  model::LogExtent extent;
  extent.segments = sealed_bounds(archive);
  if (archive.is_directory() && !archive.members().empty()) {
    extent.first_segment = archive.members().front().number;
    if (extent.first_segment != 0) {
      VARVE_ASSIGN(extent.first, first_kept_seq(archive));
    }
  }
  return extent;
}

Result<model::LogExtent> log_extent(Archive& archive) {
  VARVE_ASSIGN(model::LogExtent extent, outer_extent(archive));
  const auto outline = archive.outline();
  for (const std::size_t at : outline->after_breaks) {
    VARVE_ASSIGN(auto hole, hole_before(archive, at));
    if (hole) {
      extent.holes.push_back(std::move(hole->gap));
    } else if (const Member& before = archive.members()[at - 1];
               before.head.state == SegmentState::refused) {
      // A scan reports the fault itself, but a reader that resumes must also stop here.
      VARVE_ASSIGN(const auto rows, find_row_gap(archive, at));
      if (rows) {
        extent.holes.push_back(rows->gap(before.label + " is cut short or unreadable"));
      }
    }
  }
  add_recorded_gaps(archive.gaps(), extent);
  return extent;
}

GapWarnings gap_warnings(const Archive& archive, const Predicate& predicate, Face face,
                         FindingSink& findings) {
  if (archive.gaps().empty()) {
    return {{}, {}, predicate, "", findings};
  }
  return {face == Face::log ? archive.gaps() : open_gaps(archive.gaps()), archive.outline()->sealed,
          predicate, archive.prefix() + std::string(k_gaps_note_name), findings};
}

void add_holes(model::LogExtent extent, const Predicate& predicate, Json& document) {
  std::erase_if(extent.holes,
                [&](const model::Gap& hole) { return hole.recorded || !hole.may_hold(predicate); });
  if (!extent.holes.empty()) {
    document.set("gaps", model::gaps_json(extent.holes));
  }
}

Result<void> add_holes(Archive& archive, const Predicate& predicate, Json& document) {
  VARVE_ASSIGN(model::LogExtent extent, log_extent(archive));
  add_holes(std::move(extent), predicate, document);
  return {};
}

void add_gap_warnings(std::span<const model::Gap> recorded,
                      std::span<const model::SegmentBounds> sealed, const Predicate& predicate,
                      Json& plan) {
  FindingList found;
  warn_of_gaps(recorded, sealed, predicate, "", found);
  Json::Array warnings;
  for (const Finding& finding : found.findings()) {
    warnings.emplace_back(finding.code + ": " + finding.message);
  }
  if (!warnings.empty()) {
    plan.set("warnings", std::move(warnings));
  }
}

Result<std::vector<Finding>> missing_segments(Archive& archive, std::uint64_t first_seq,
                                              std::uint64_t last_seq) {
  std::vector<Finding> findings;
  for (std::size_t at = 1; at < archive.members().size(); ++at) {
    VARVE_ASSIGN(auto hole, hole_before(archive, at));
    if (hole && hole->gap.overlaps(first_seq, last_seq)) {
      findings.push_back(std::move(hole->finding));
    }
  }
  return findings;
}

void report_displaced_rows(std::span<const model::SegmentBounds> sealed, const std::string& folder,
                           const ScanRequest& request, ScanSummary& summary,
                           FindingSink& findings) {
  if (summary.verdict == Verdict::damaged || summary.rows >= request.limit ||
      request.predicate.empty()) {
    return;
  }
  for (auto before = sealed.begin(), after = before; before != sealed.end(); before = after) {
    after = std::find_if(before + 1, sealed.end(),
                         [&](const auto& one) { return one.first > before->last; });
    if (after == before + 1 || (after != sealed.end() && after->first == before->last + 1)) {
      continue;
    }
    const model::SegmentBounds next = after != sealed.end() ? *after : model::SegmentBounds();
    const RowGap rows{before->last, next.first, next.earliest_us, before->latest_us};
    if (rows.gap("").may_hold(request.predicate)) {
      findings.add(make_finding("segment-overlap", k_stage_verify,
                                folder + segment_name((before + 1)->id).value_or(""), 0, 0,
                                "segment",
                                "the segment repeats earlier sequence numbers, so rows after seq " +
                                    std::to_string(before->last) + " may be missing"));
      summary.verdict = worse(summary.verdict, Verdict::damaged);
    }
  }
}

}  // namespace varve::jss
