// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/overlap.hpp"

#include <algorithm>

namespace varve::serve {

namespace {

constexpr std::uint64_t k_max_held_bytes = std::uint64_t{16} << 20;
// Each costs a scan of one account's rows.
constexpr unsigned k_max_searches = 16;
// One timestamp may lie, so a conclusion from times needs this many events in a row.
constexpr unsigned k_time_witnesses = 2;

}  // namespace

Overlap::Overlap(RecordedArchive& archive, const RecordOptions& options, RewindPlan plan,
                 std::int64_t last_us)
    : archive_(archive),
      options_(options),
      plan_(plan),
      last_us_(last_us),
      rows_(archive, options),
      phase_(plan.needs_proof ? Phase::seeking : Phase::merging) {}

Result<void> Overlap::load() {
  VARVE_ASSIGN(const auto first, archive_.marks({}, 1, false));
  if (first.empty()) {
    return {};
  }
  first_row_us_ = first.front().time_us;
  Predicate earlier;
  earlier.until_us = plan_.cursor_us;
  VARVE_ASSIGN(const auto before, archive_.marks(earlier, 1, true));
  return rows_.load_around((before.empty() ? first : before).front().seq);
}

Flow<> Overlap::offer(const jss::Event& event, const Take& take) {
  const RowMark mark = RowMark::of(event);
  // A server may start a time cursor at the beginning of its active segment (section 19.2).
  if (since_cursor_ < k_time_witnesses) {
    since_cursor_ = mark.time_us < plan_.cursor_us ? 0 : since_cursor_ + 1;
    if (since_cursor_ == 0) {
      take(event, false);
      return {};
    }
  }
  if (phase_ == Phase::seeking) {
    return seek(event, mark, take);
  }
  VARVE_TRY(merge(event, mark, take));
  return {};
}

Flow<> Overlap::seek(const jss::Event& event, const RowMark& mark, const Take& take) {
  VARVE_ASSIGN(const RecentRows::Match match, rows_.judge(event, mark, true));
  bool is_repeat = match == RecentRows::Match::repeat;
  // A host that lagged gives its events times that say nothing about their place in the archive.
  if (match == RecentRows::Match::unknown && searches_++ < k_max_searches) {
    VARVE_ASSIGN(is_repeat, rows_.move_to(event, mark));
  }
  // A host that read its relay again may follow a repeat with rows that the archive has before it.
  if (match == RecentRows::Match::repeat && rows_.is_near_start(mark)) {
    VARVE_TRY(rows_.move_to(event, mark));
  }
  if (is_repeat) {
    phase_ = Phase::merging;
    const jss::BlockColumns held = held_.columns();
    for (std::uint32_t row = 0; row < held.rows; ++row) {
      const jss::Event earlier = jss::event_at(held, row);
      VARVE_TRY(merge(earlier, RowMark::of(earlier), take));
    }
    VARVE_TRY(merge(event, mark, take));
    return {};
  }
  if (match == RecentRows::Match::superseded || mark.time_us < first_row_us_) {
    take(event, false);
    return {};
  }
  first_unknown_ = first_unknown_.value_or(mark);
  late_events_ = mark.time_us > last_us_ + options_.rewind.count() ? late_events_ + 1 : 0;
  if (late_events_ >= k_time_witnesses || held_.body_bytes() > k_max_held_bytes ||
      held_.append(event)) {
    return turn(Cause::no_overlap);
  }
  return {};
}

Result<void> Overlap::merge(const jss::Event& event, const RowMark& mark, const Take& take) {
  VARVE_ASSIGN(const RecentRows::Match match, rows_.judge(event, mark, phase_ != Phase::past));
  const bool is_new = match == RecentRows::Match::unknown;
  // The new events must last for a rewind, because a host that reads its relay again mixes them
  // with repeats. A time in the future must not prolong the merge until then.
  if ((!is_new || after_repeat_) && mark.time_us <= archive_.latest_plausible_us()) {
    last_us_ = std::max(last_us_, mark.time_us);
  }
  after_repeat_ = !is_new;
  if (is_new) {
    rows_.add(event, mark);
  }
  // An event that overtook others is recorded, but still lies ahead of this replay.
  const std::int64_t end_us = std::max(last_us_, rows_.latest_us()) + options_.rewind.count();
  late_events_ = is_new && mark.time_us > end_us ? late_events_ + 1 : 0;
  late_since_us_ = late_events_ > 1 ? std::min(late_since_us_, mark.time_us) : mark.time_us;
  // After an outage, a host gives late times to events that precede a recorded one.
  const bool may_repeat =
      rows_.awaits_latest() && mark.time_us <= late_since_us_ + options_.rewind.count();
  if (late_events_ >= k_time_witnesses && rows_.reaches_end() && !may_repeat) {
    phase_ = Phase::past;
  }
  take(event, is_new);
  return {};
}

}  // namespace varve::serve
