// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_extent.hpp"

#include <algorithm>
#include <utility>

#include "base/reasons.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_gap.hpp"
#include "model/cursor.hpp"
#include "model/resumable_sink.hpp"

namespace varve::serve {

model::LogExtent listed_extent(std::span<const RemoteSegment> segments) {
  model::LogExtent extent;
  if (segments.empty()) {
    return extent;
  }
  extent.first_segment = segments.front().index;
  jss::RowGap rows;
  std::string cause;  // set while a name is missing and no row has followed
  for (std::size_t at = 0; at < segments.size(); ++at) {
    const RemoteSegment& segment = segments[at];
    if (at != 0 && segment.index != segments[at - 1].index + 1) {
      cause =
          "the server lists no segment between " + segments[at - 1].name + " and " + segment.name;
    }
    const SegmentBounds& bounds = segment.bounds;
    if (bounds.max_seq == 0) {
      continue;
    }
    rows.first_seq_after = bounds.min_seq;
    rows.first_time_after = bounds.min_witnessed_at;
    if (!cause.empty() && bounds.min_seq - 1 > rows.last_seq_before) {
      extent.holes.push_back(rows.gap(cause));
    }
    cause.clear();
    rows = {.last_seq_before = bounds.max_seq, .last_time_before = bounds.max_witnessed_at};
    extent.segments.push_back({segment.index, bounds.min_seq, bounds.max_seq,
                               bounds.min_witnessed_at, bounds.max_witnessed_at});
  }
  if (!cause.empty()) {
    extent.holes.push_back(rows.gap(cause));
  }
  if (extent.first_segment != 0 && !extent.segments.empty()) {
    extent.first = extent.segments.front().first;
    if (const std::uint64_t kept = segments.front().kept_from_seq; kept != 0) {
      extent.first = std::min(extent.first, kept);
    }
  }
  jss::add_recorded_gaps(listed_gaps(segments), extent);
  return extent;
}

jss::GapWarnings gap_warnings(std::span<const RemoteSegment> segments, const ScanRequest& request,
                              FindingSink& findings) {
  return {request.limit != 0 ? listed_gaps(segments) : std::vector<model::Gap>(),
          listed_extent(segments).segments, request.predicate, "", findings};
}

std::vector<model::Gap> holes_to_report(std::span<const RemoteSegment> segments,
                                        const ScanRequest& request, BatchSink& sink) {
  model::LogExtent extent = listed_extent(segments);
  if (auto* const follower = sink.resumable_sink()) {
    jss::report_extent(std::move(extent), listed_gaps(segments), *follower);
    return {};
  }
  std::erase_if(extent.holes, [&](const model::Gap& hole) {
    return hole.recorded || !hole.may_hold(request.predicate);
  });
  if (request.reverse) {
    std::ranges::reverse(extent.holes);
  }
  return std::move(extent.holes);
}

Result<void> check_still_listed(RemoteArchive& archive, std::span<const RemoteSegment> segments,
                                const Predicate& predicate) {
  VARVE_ASSIGN(const auto now, archive.list());
  for (const RemoteSegment& segment : segments) {
    const model::Gap rows{.first = segment.bounds.min_seq, .last = segment.bounds.max_seq};
    if (rows.may_hold(predicate) &&
        !std::ranges::binary_search(now, segment.index, {}, &RemoteSegment::index)) {
      return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                  "the server removed " + segment.name + " during the read; run the command again",
                  archive.url());
    }
  }
  return {};
}

Result<bool> is_outdated(RemoteArchive& archive, std::span<const RemoteSegment> segments,
                         const Predicate& predicate) {
  VARVE_ASSIGN(const auto now, archive.list());
  return std::ranges::any_of(segments, [&](const RemoteSegment& old) {
    const auto found = std::ranges::lower_bound(now, old.index, {}, &RemoteSegment::index);
    const model::Gap rows{.first = old.bounds.min_seq, .last = old.bounds.max_seq};
    return rows.may_hold(predicate) &&
           (found == now.end() || found->index != old.index || found->bounds != old.bounds ||
            (found->checksum != old.checksum && now.back().index != segments.back().index));
  });
}

}  // namespace varve::serve
