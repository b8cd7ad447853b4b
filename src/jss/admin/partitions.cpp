// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/partitions.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/function_sink.hpp"
#include "jss/read/segment_gap.hpp"
#include "model/finding_json.hpp"

namespace varve::jss {

namespace {

bool can_split(const MemberPlan& plan) {
  const OpenSegment& segment = *plan.segment;
  return segment.trusted() &&
         std::ranges::adjacent_find(plan.frames, [&](std::uint32_t block, std::uint32_t next) {
           return segment.entry(next).min_seq <= segment.entry(block).max_seq ||
                  segment.entry(next).min_seq <= segment.entry(block).min_seq;
         }) == plan.frames.end();
}

void add_partitions(const Member& member, const MemberPlan& plan, std::uint64_t target_bytes,
                    Json& out) {
  Json first_seq;
  std::uint64_t bytes = 0;
  const auto close = [&](Json last_seq) {
    Json partition = Json::object();
    partition.set("file", member.name);
    partition.set("first_seq", first_seq);
    partition.set("last_seq", std::move(last_seq));
    partition.set("bytes", std::exchange(bytes, 0));
    out.push(std::move(partition));
  };
  const bool split = can_split(plan);
  for (const std::uint32_t block : plan.frames) {
    if (split && bytes != 0 && bytes >= target_bytes) {
      const std::uint64_t cut = plan.segment->entry(block).min_seq;
      close(cut - 1);
      first_seq = cut;
    }
    bytes += plan.walk.frames[block].end() - plan.walk.frames[block].offset;
  }
  close(nullptr);
}

Json whole_segment(const Member& member) {
  const std::uint64_t size = member.identity.size_bytes;
  Json partition = Json::object();
  partition.set("file", member.name).set("first_seq", nullptr).set("last_seq", nullptr);
  partition.set("bytes", size);
  if (member.head.state == SegmentState::sealed) {
    partition.set("rows", member.head.header.event_count);
    partition.set("footer_bytes", size - std::min(size, member.head.header.footer_offset));
  }
  return partition;
}

}  // namespace

Result<Json> plan_partitions(Archive& archive, const RowQuery& query, const PlanOptions& options,
                             std::uint64_t target_bytes) {
  Json partitions = Json::array();
  Json findings = Json::array();
  const std::vector<Member>& members = archive.members();
  for (std::size_t i = 0; i < members.size(); ++i) {
    VARVE_ASSIGN(const auto hole, hole_in_query(archive, i, query));
    if (hole) {
      findings.push(output::finding_json(*hole));
    }
    // Finding the frames of an active segment would read much of it, and it is not split.
    if (target_bytes == k_whole_segments || members[i].head.state == SegmentState::active) {
      partitions.push(whole_segment(members[i]));
      continue;
    }
    VARVE_ASSIGN(const MemberPlan plan, plan_member(archive, i, query, options));
    // A damaged segment is read even if it has no rows, so that its findings are reported.
    if (plan.segment &&
        (!plan.frames.empty() || !plan.segment->trusted() || !plan.segment->findings.empty())) {
      add_partitions(members[i], plan, target_bytes, partitions);
    }
  }
  // A partition is read as a segment on its own, which knows no gaps.
  model::FindingTap listed(nullptr,
                           [&](Finding& gap) { findings.push(output::finding_json(gap)); });
  gap_warnings(archive, {query.seq_first, query.seq_last, query.since_us, query.until_us, {}},
               Face::state, listed)
      .reach_end();
  if (const auto overlap = archive.overlap()) {
    findings.push(output::finding_json(to_finding(*overlap)));
  }
  Json out = Json::object();
  out.set("path", archive.path());
  out.set("partitions", std::move(partitions));
  out.set("findings", std::move(findings));
  return out;
}

}  // namespace varve::jss
