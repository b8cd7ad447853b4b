// SPDX-License-Identifier: MIT OR Apache-2.0
// Recurring jobs of a Tay Store v2.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "varve/tay_job.hpp"

namespace varve::tay {

// What becomes of several due times that passed while the store was closed.
enum class CatchUp : std::uint8_t {
  latest,  // one job for all of them
  all,     // one job for each
};

// What happens at a due time while an earlier job of the schedule has not ended.
enum class Overlap : std::uint8_t {
  skip,   // no job is inserted for this due time
  queue,  // the job is inserted when the earlier one has ended
  allow,  // the job is inserted at once
};

// Exactly one of `cron` and `every_ms` is set.
struct ScheduleDefinition {
  JobDefinition job;  // JobStore::schedule() refuses `scheduled_at_ms`
  // Five fields as in crontab(5), or a name such as @daily; at most 128 bytes.
  std::string cron;
  std::uint64_t every_ms = 0;
  // For `cron`: "UTC", an offset such as "+05:30", or a name such as "Europe/Berlin".
  std::string timezone = "UTC";
  CatchUp catch_up = CatchUp::latest;
  Overlap overlap = Overlap::skip;
  // No due time is earlier; an interval counts from it. Unset: now, and an interval is
  // first due one period from now. Declaring a schedule again with another start moves it, unless
  // the start only follows the clock, as "now" and "in a day" do.
  std::optional<std::uint64_t> start_at_ms;
  // Each job is inserted at its due time, and may start this much later.
  std::optional<std::uint64_t> job_delay_ms = std::nullopt;
};

// Times are milliseconds since 1970.
struct ScheduleInfo {
  std::string id;
  ScheduleDefinition definition;
  std::uint64_t next_at_ms = 0;
  std::optional<std::uint64_t> last_at_ms;  // the due time that was handled last
  bool cancelled = false;
  // Why the schedule does not run, such as a time zone that this machine lacks; else empty.
  std::string problem;
  // Why the original engine would not run this active schedule; else empty.
  std::string warning = {};
  std::optional<std::uint64_t> cancelled_at_ms = std::nullopt;
  std::uint64_t revision = 0;
};

}  // namespace varve::tay
