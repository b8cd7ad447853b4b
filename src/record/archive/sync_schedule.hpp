// SPDX-License-Identifier: MIT OR Apache-2.0
// When a recorder syncs. Each sync ends a block, so it usually collects rows for half a second. A
// row that a reader awaits is synced at once, unless such rows come so fast that small blocks would
// cost space and time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace varve::serve {

// Times are steady ones.
class SyncSchedule {
 public:
  // Half of the promised second; the rest is for the caller's interval and the sync itself.
  static constexpr std::int64_t k_usual_delay_us = 500'000;
  static constexpr std::int64_t k_min_interval_us = 50'000;
  // Within a usual delay. With more, even the earliest syncs would have several rows each.
  static constexpr std::size_t k_max_awaited_rows = 50;

  // Some rows were appended, of which a reader awaits `awaited`.
  void appended(std::int64_t now_us, std::size_t awaited) {
    if (const std::int64_t period = now_us / k_usual_delay_us; period != period_) {
      awaited_before_ = period == period_ + 1 ? awaited_ : 0;
      awaited_ = 0;
      period_ = period;
    }
    awaited_ += awaited;
    unsynced_since_us_ = unsynced_since_us_.value_or(now_us);
    is_early_ =
        (is_early_ || awaited != 0) && std::max(awaited_, awaited_before_) <= k_max_awaited_rows;
  }
  // The rows are durable, or lost.
  void synced(std::int64_t now_us) {
    unsynced_since_us_.reset();
    is_early_ = false;
    earliest_us_ = now_us + k_min_interval_us;
  }

  // Absent while all rows are durable.
  std::optional<std::int64_t> due_us() const {
    if (!unsynced_since_us_) {
      return std::nullopt;
    }
    return is_early_ ? earliest_us_ : *unsynced_since_us_ + k_usual_delay_us;
  }
  bool is_early() const { return is_early_; }

 private:
  std::optional<std::int64_t> unsynced_since_us_;
  std::int64_t earliest_us_ = 0;
  bool is_early_ = false;
  std::int64_t period_ = 0;  // the number of the usual delay in which the last row came
  std::size_t awaited_ = 0;  // in that period
  std::size_t awaited_before_ = 0;
};

}  // namespace varve::serve
