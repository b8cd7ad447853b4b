// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/displaced_rows.hpp"

#include <algorithm>

#include "jss/codec/names.hpp"
#include "jss/read/segment_gap.hpp"

namespace varve::jss {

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
