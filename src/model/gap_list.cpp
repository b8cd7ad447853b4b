// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/gap_list.hpp"

#include <algorithm>
#include <utility>

#include "model/make_finding.hpp"
#include "model/resumable_sink.hpp"

namespace varve::model {

namespace {

class GapCollector final : public ResumableSink, public ListedGapSink {
 public:
  Result<bool> consume(Batch) override { return false; }
  void resume() override {}
  void set_bookmark(std::any, std::uint64_t) override {}
  void set_extent(LogExtent extent) override {
    gaps.clear();
    for (const Gap& hole : extent.holes) {
      gaps.push_back({hole, hole.recorded ? GapOrigin::own_loss : GapOrigin::missing_segment});
    }
  }
  void add_listed_gap(const Gap& gap) override {
    gaps.push_back({gap, GapOrigin::source});
    gaps.back().recorded = true;
  }
  std::vector<LogGap> gaps;

 private:
  const std::any& last_bookmark() const override { return none_; }
  std::any none_;
};

}  // namespace

Result<std::vector<LogGap>> list_gaps(StoreView& view) {
  ScanRequest request;
  request.limit = 0;
  GapCollector sink;
  FindingList ignored(0);
  VARVE_TRY(view.scan(request, sink, ignored));
  return std::move(sink.gaps);
}

Result<GapPlace> place_gap(const Gap& gap, const Format& format, StoreView& view) {
  Predicate later;
  later.seq_first = gap.first;
  // The log's numbers can be ahead of those of its source.
  const bool by_time = !gap.first || (!gap.source.empty() && gap.since_us);
  if (by_time && (gap.since_us || gap.until_us)) {
    later.since_us = gap.since_us ? std::min(*gap.since_us, INT64_MAX - 1) + 1 : gap.until_us;
  } else if (by_time) {
    later.seq_first = UINT64_MAX;
  }
  VARVE_ASSIGN(const auto next, cursor_of_first(later, format, view));
  const auto start = by_time ? next.value_or(Cursor()).last : gap.first;
  const std::uint64_t limit = std::max<std::uint64_t>(start.value_or(UINT64_MAX), 1) - 1;
  VARVE_ASSIGN(const auto before, cursor_up_to(limit, {}, format, view));
  const Cursor last = before.value_or(Cursor());
  const std::uint64_t after =
      gap.first ? std::max(std::max<std::uint64_t>(*gap.first, 1) - 1, last.last.value_or(0))
      : start   ? limit
                : last.last.value_or(0);
  return GapPlace{after, gap.since_us ? gap.since_us : last.time_us,
                  gap.until_us ? gap.until_us : next.value_or(Cursor()).time_us};
}

Finding recorded_gap_finding(const Gap& gap, const std::string& file) {
  Finding finding =
      warning_finding(std::string(k_recorded_gap), file,
                      gap.text() + (gap.source.empty() ? "" : " (" + gap.source + ")"));
  finding.stage = "verify";
  finding.unit = "file";
  return finding;
}

}  // namespace varve::model
