// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/snapshot_plan.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "jss/read/archive_memory.hpp"
#include "jss/read/select.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_max_kinds = 4;
constexpr std::uint64_t k_kept_footer_bytes = std::uint64_t{256} << 20;

Result<void> check_count(std::string_view what, std::size_t count, std::size_t most) {
  if (count > most) {
    return invalid_request("at most " + std::to_string(most) + " " + std::string(what) +
                           " are allowed, got " + std::to_string(count));
  }
  return {};
}

// The rules of a request, and the query behind it.
Result<RowQuery> query_of(const SnapshotRequest& request, const SnapshotLimits& limits) {
  VARVE_TRY(check_count("kinds", request.kinds.size(), k_max_kinds));
  VARVE_TRY(check_count("dids", request.dids.size(), limits.max_dids));
  VARVE_TRY(check_count("collections", request.collections.size(), limits.max_collections));
  for (const std::string& kind : request.kinds) {
    if (!kinds_of_public_name(kind)) {
      return invalid_request("unknown public kind \"" + kind + "\"");
    }
  }
  if (!request.collections.empty() && !request.kinds.empty() &&
      std::ranges::find(request.kinds, "commit") == request.kinds.end()) {
    return invalid_request("collections applies only to commits, but kinds excludes commit");
  }
  if (request.after_seq && request.before_seq && *request.before_seq <= *request.after_seq) {
    return invalid_request("beforeSeq " + std::to_string(*request.before_seq) +
                           " is not above afterSeq " + std::to_string(*request.after_seq));
  }
  RowQuery query;
  auto filter = RowFilter::compile(request.kinds, request.dids, request.collections);
  if (!filter) {
    return invalid_request(filter.error().message);
  }
  query.filter = *std::move(filter);
  if (request.after_seq) {
    query.seq_first = *request.after_seq + (~*request.after_seq != 0 ? 1 : 0);
  }
  query.seq_last = request.before_seq;
  return query;
}

std::unexpected<Error> damaged(const Member& member, std::string reason, std::string message) {
  return fail(ErrorCode::damaged, std::move(reason), std::move(message), member.name);
}

// The sealed members. What a planner cannot plan around is an error: a header that is refused, and
// segments that do not ascend, since continuing a plan skips by max_seq.
Result<std::vector<std::size_t>> sealed_members(const Archive& archive) {
  std::vector<std::size_t> out;
  for (std::size_t i = 0; i < archive.members().size(); ++i) {
    const Member& member = archive.members()[i];
    if (member.head.fault) {
      return damaged(member, member.head.fault->code, member.head.fault->message);
    }
    if (member.head.state == SegmentState::sealed) {
      out.push_back(i);
    }
  }
  if (auto overlap = archive.overlap()) {
    return std::unexpected(*std::move(overlap));
  }
  return out;
}

// The member with its footer, as it is now; without its file unless the query needs that. A segment
// that opening refuses is an error.
Result<std::shared_ptr<OpenSegment>> open_to_plan(Archive& archive, const ArchiveMemory* memory,
                                                  std::size_t index, const RowQuery& query) {
  const Member& member = archive.members()[index];
  if (auto footer = memory != nullptr ? memory->footer(member) : nullptr) {
    VARVE_ASSIGN(const bool same, archive.still_same(index));
    if (same && (!query.filter.has_dids() || denies_dids(*footer, query))) {
      return std::make_shared<OpenSegment>(
          OpenSegment{nullptr, member.head, std::move(footer), {}});
    }
  }
  VARVE_ASSIGN(auto segment, archive.open_segment(index, {.first_only = true}));
  if (!segment->trusted()) {
    return segment->findings.empty()
               ? damaged(member, k_corrupt_segment, "the segment is no longer sealed")
               : damaged(member, segment->findings.front().code, segment->findings.front().message);
  }
  return segment;
}

std::vector<SnapshotPlan::Blocks> runs_of(const std::vector<std::uint32_t>& blocks) {
  std::vector<SnapshotPlan::Blocks> out;
  for (const std::uint32_t block : blocks) {
    if (!out.empty() && out.back().last + 1 == block) {
      out.back().last = block;
    } else {
      out.push_back({block, block});
    }
  }
  return out;
}

// Fills one page.
class Page {
 public:
  Page(SnapshotPlan& plan, const SnapshotLimits& limits) : plan_(plan), limits_(limits) {}

  // Adds what was selected of a segment. False if the page is full before its end.
  bool add(const Member& member, const OpenSegment& segment,
           const std::vector<std::uint32_t>& blocks) {
    const Header& header = segment.head.header;
    SnapshotPlan::Segment out{.name = member.label,
                              .index = member.number.value_or(0),
                              .checksum = header.checksum,
                              .min_seq = header.min_seq,
                              .max_seq = header.max_seq};
    const double share = static_cast<double>(blocks.size()) / header.block_count;
    if (share >= limits_.whole_segment_share) {
      if (full()) {
        return false;
      }
      ++plan_.segments_matched;
      admit(blocks.size(), header.max_seq);
      plan_.segments.push_back(std::move(out));
      return true;
    }
    bool all = true;
    for (const SnapshotPlan::Blocks& run : runs_of(blocks)) {
      if (full()) {
        all = false;
        break;
      }
      admit(run.last - run.first + 1, segment.entry(run.last).max_seq);
      out.blocks.push_back(run);
    }
    if (!out.blocks.empty()) {
      ++plan_.segments_matched;
      plan_.segments.push_back(std::move(out));
    }
    return all;
  }

  // The seq of the last row that this page accounts for, if it had to end early.
  std::uint64_t last_seq() const { return last_seq_; }

 private:
  bool full() const { return limits_.max_entries != 0 && plan_.entries >= limits_.max_entries; }
  void admit(std::uint64_t blocks, std::uint64_t last_seq) {
    ++plan_.entries;
    plan_.blocks_matched += blocks;
    last_seq_ = last_seq;
  }

  SnapshotPlan& plan_;
  const SnapshotLimits& limits_;
  std::uint64_t last_seq_ = 0;
};

}  // namespace

std::string checksum_text(std::uint64_t checksum) { return base::format("{:016x}", checksum); }

Result<SnapshotPlan> plan_snapshot(Archive& archive, const ArchiveMemory* memory,
                                   const SnapshotRequest& request, const SnapshotLimits& limits) {
  VARVE_ASSIGN(const RowQuery query, query_of(request, limits));
  VARVE_ASSIGN(const auto sealed, sealed_members(archive));
  SnapshotPlan plan;
  for (const std::size_t i : sealed) {
    plan.sealed_tip_seq = std::max(plan.sealed_tip_seq, archive.members()[i].head.header.max_seq);
  }
  plan.sealed_tip_seq =
      std::min(plan.sealed_tip_seq, request.before_seq.value_or(plan.sealed_tip_seq));
  plan.planned_through_seq = plan.sealed_tip_seq;
  Page page(plan, limits);
  for (const std::size_t i : sealed) {
    ++plan.segments_examined;
    const Member& member = archive.members()[i];
    if (skip_by_header(member.head.header, query) != SkipReason::none) {
      // A header excludes only once it is verified; a replaced file is looked at as it is now.
      VARVE_ASSIGN(const bool believed, archive.bounds_verified(i));
      if (believed && skip_by_header(member.head.header, query) != SkipReason::none) {
        continue;
      }
    }
    VARVE_ASSIGN(const auto segment, open_to_plan(archive, memory, i, query));
    VARVE_ASSIGN(const BlockSelection selection, select_blocks(*segment, query));
    if (!selection.blocks.empty() && !page.add(member, *segment, selection.blocks)) {
      plan.planned_through_seq = page.last_seq();
      break;
    }
  }
  return plan;
}

struct SnapshotPlanner::Impl {
  std::unique_ptr<Archive> archive;
};

SnapshotPlanner::SnapshotPlanner(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
SnapshotPlanner::SnapshotPlanner(SnapshotPlanner&&) noexcept = default;
SnapshotPlanner& SnapshotPlanner::operator=(SnapshotPlanner&&) noexcept = default;
SnapshotPlanner::~SnapshotPlanner() = default;

Result<SnapshotPlanner> SnapshotPlanner::open(io::FileSystem& files, const std::string& path) {
  auto impl = std::make_unique<Impl>();
  VARVE_ASSIGN(impl->archive,
               Archive::open(files, path, std::make_shared<ArchiveMemory>(k_kept_footer_bytes)));
  return SnapshotPlanner(std::move(impl));
}

Result<void> SnapshotPlanner::refresh() {
  VARVE_ASSIGN(auto fresh, impl_->archive->as_it_is_now());
  fresh->take_over(*impl_->archive);
  impl_->archive = std::move(fresh);
  return {};
}

Result<SnapshotPlan> SnapshotPlanner::plan(const SnapshotRequest& request,
                                           const SnapshotLimits& limits) {
  return plan_snapshot(*impl_->archive, impl_->archive->memory(), request, limits);
}

}  // namespace varve::jss
