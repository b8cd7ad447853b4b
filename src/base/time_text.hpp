// SPDX-License-Identifier: MIT OR Apache-2.0
// The one parser for times that people and other programs write. All results are microseconds
// since 1970; finer digits are dropped.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace varve::base {

struct CalendarTime {
  std::int64_t microseconds = 0;
  bool lacks_zone = false;  // a time of day without an offset, read as UTC
};

// A date with an optional time of day and offset. A date alone is midnight UTC.
//
//   2026-07-04T12:00:00.5Z   2026-07-04 14:00+02   2026-07-04T14:00:00+0200   2026-07-04
//   Sat, 04 Jul 2026 14:00:00 +0200   Sat Jul  4 02:00:00 PM CEST 2026   4 July 2026
//
// Zone abbreviations with several meanings (CST, IST) are refused.
std::optional<CalendarTime> parse_calendar_time(std::string_view text);

struct TypedTime {
  std::int64_t microseconds = 0;
  std::string warning;  // empty unless the text probably means another time
};

// A calendar time, in which the abbreviations of this machine's zone are valid too, or one of:
//
//   1783166400000000   1783166400s   1783166400000ms   ...us   ...ns   @1783166400.5
//   now   today   yesterday   tomorrow   yesterday 14:00Z   (days begin at midnight UTC)
//   1h ago   2 days 3 hours ago   -90m   +1w   now-1h
//
// A bare number is refused if it looks like a year, a date, or a recent time in another unit.
std::optional<TypedTime> parse_typed_time(std::string_view text, std::int64_t now_us);

// What to tell someone whose text parse_typed_time() refused.
std::string time_refusal(std::string_view text);

}  // namespace varve::base
