// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/row_mark.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace varve::serve {

namespace {

constexpr std::int64_t k_max_clock_step_us = 10'000'000;

}  // namespace

std::uint64_t whole_seconds(std::int64_t time_us) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time_us, 0)) / 1'000'000;
}

RowMark RowMark::of(const jss::Event& event) {
  const std::uint64_t hash = content_hash(event, path_hash(event));
  return {event.seq, clamped_time(event.witnessed_at), clamped_time(event.display_time()), hash};
}

bool is_much_later(std::int64_t time, std::int64_t other) {
  return clamped_time(time) - clamped_time(other) > k_max_clock_step_us;
}

Result<void> scan_readable(StoreView& view, const Predicate& predicate, std::uint64_t limit,
                           bool reverse, const jss::EventVisitor& visit) {
  ScanRequest request;
  request.predicate = predicate;
  request.limit = limit;
  request.reverse = reverse;
  request.threads = 1;
  FindingList ignored(0);
  return jss::scan_events(view, std::move(request), ignored, visit);
}

Result<std::vector<RowMark>> scan_marks(StoreView& view, const Predicate& predicate,
                                        std::uint64_t limit, bool reverse) {
  std::vector<RowMark> marks;
  VARVE_TRY(scan_readable(view, predicate, limit, reverse, [&](std::span<const jss::Event> events) {
    std::ranges::transform(events, std::back_inserter(marks), RowMark::of);
    return true;
  }));
  return marks;
}

}  // namespace varve::serve
