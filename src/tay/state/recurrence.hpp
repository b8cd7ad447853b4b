// SPDX-License-Identifier: MIT OR Apache-2.0
// The due times of a schedule: a fixed interval, or a cron expression in a time zone.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "varve/result.hpp"
#include "varve/tay_schedule.hpp"

namespace varve::tay {

struct CronRule;

// Times are milliseconds since 1970. A result is unset if no such time can be stored.
//
// Where a time zone changes its offset, an expression with fixed hours is due once: at the change
// for a local time that is skipped, and at the first of two equal local times. An expression whose
// hour field begins with `*` follows the local clock.
class Recurrence {
 public:
  // ErrorCode::invalid_argument, reason `invalid_schedule`.
  // A schedule that `is_stored` may also have the likely mistakes that the original engine accepts
  // in a cron expression: a step beyond its range, an empty item, or a plus sign.
  static Result<Recurrence> of(const ScheduleDefinition& definition, bool is_stored = false);

  // The first due time of a schedule that is registered at `now`.
  std::optional<std::uint64_t> first(std::uint64_t now, std::optional<std::uint64_t> start) const;
  // The first due time after `time`. `anchor` is any due time, earlier or later.
  std::optional<std::uint64_t> after(std::uint64_t time, std::uint64_t anchor) const;
  // The last due time up to `time`. `due` is a due time that is not later.
  std::uint64_t latest(std::uint64_t time, std::uint64_t due) const;

 private:
  std::uint64_t every_ms_ = 0;
  std::shared_ptr<const CronRule> cron_;  // null for an interval
};

}  // namespace varve::tay
