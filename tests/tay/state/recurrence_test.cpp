// SPDX-License-Identifier: MIT OR Apache-2.0
// Due times of cron expressions and intervals.
#include "tay/state/recurrence.hpp"

#include <gtest/gtest.h>

#include "base/json_writer.hpp"
#include "base/time_text.hpp"

namespace varve::tay {
namespace {

Result<Recurrence> cron_rule(const char* expression, const char* zone = "UTC") {
  ScheduleDefinition definition;
  definition.cron = expression;
  definition.timezone = zone;
  return Recurrence::of(definition);
}

// The next three due times, in UTC and without the century.
std::string due_after(const char* time, const char* expression, const char* zone = "UTC") {
  const Recurrence rule = cron_rule(expression, zone).value();
  auto at = static_cast<std::uint64_t>(base::parse_calendar_time(time).value().microseconds / 1000);
  std::string out;
  for (int i = 0; i < 3; ++i) {
    at = rule.after(at, 0).value();
    std::string text;
    base::append_rfc3339(text, static_cast<std::int64_t>(at) * 1000);
    out += (i == 0 ? "" : " ") + text.substr(text.find("20") + 2, 14);
  }
  return out;
}

TEST(Recurrence, FollowsCrontab) {
  const char* const friday = "2026-07-03T08:00:00Z";
  EXPECT_EQ(due_after(friday, "0 8 * * 1-5"), "26-07-06T08:00 26-07-07T08:00 26-07-08T08:00");
  EXPECT_EQ(due_after(friday, "*/25 * * * *"), "26-07-03T08:25 26-07-03T08:50 26-07-03T09:00");
  EXPECT_EQ(due_after(friday, "0 0 * * Sat-SUN"), "26-07-04T00:00 26-07-05T00:00 26-07-11T00:00");
  EXPECT_EQ(due_after(friday, "@weekly"), "26-07-05T00:00 26-07-12T00:00 26-07-19T00:00");
  EXPECT_EQ(due_after(friday, "0 0 7 * 0"), "26-07-05T00:00 26-07-07T00:00 26-07-12T00:00");
  EXPECT_EQ(due_after(friday, "0 0 */2 * 7"), "26-07-05T00:00 26-07-19T00:00 26-08-09T00:00");
  EXPECT_EQ(due_after(friday, "5,6 1 29 feb *"), "28-02-29T01:05 28-02-29T01:06 32-02-29T01:05");
  EXPECT_EQ(due_after(friday, "0 0 * * *", "+05:30"),
            "26-07-03T18:30 26-07-04T18:30 26-07-05T18:30");
  EXPECT_EQ(due_after(friday, "0 6 * * *", "-03"), "26-07-03T09:00 26-07-04T09:00 26-07-05T09:00");
  EXPECT_EQ(cron_rule("0 0 30 2 *").value().first(0, std::nullopt), std::nullopt);
}

TEST(Recurrence, FindsTheLatestDueTime) {
  ScheduleDefinition interval;
  interval.every_ms = 7001;
  for (const Recurrence& rule :
       {cron_rule("*/25 2 * * 0,1", "Europe/Berlin").value(), Recurrence::of(interval).value()}) {
    const std::uint64_t first = rule.first(1'783'166'400'000, std::nullopt).value();
    std::uint64_t due = first;
    for (int i = 0; i < 120; ++i) {
      const std::uint64_t next = rule.after(due, first).value();
      EXPECT_EQ(rule.latest(due, first), due);
      EXPECT_EQ(rule.latest(next - 1, first), due);
      due = next;
    }
  }
}

TEST(Recurrence, IsDueOnceWhereTheOffsetChanges) {
  const char* const zone = "Europe/Berlin";
  EXPECT_EQ(due_after("2026-03-28T00:00Z", "15,30 2 28-30 * *", zone),
            "26-03-28T01:15 26-03-28T01:30 26-03-29T01:00");
  EXPECT_EQ(due_after("2026-03-29T01:00Z", "15,30 2 * * *", zone),
            "26-03-30T00:15 26-03-30T00:30 26-03-31T00:15");
  EXPECT_EQ(due_after("2026-10-24T00:00Z", "30 2 * * *", zone),
            "26-10-24T00:30 26-10-25T00:30 26-10-26T01:30");
  EXPECT_EQ(due_after("2026-10-25T00:00Z", "30 * * * *", zone),
            "26-10-25T00:30 26-10-25T01:30 26-10-25T02:30");
  EXPECT_EQ(due_after("2026-03-29T00:00Z", "30 * * * *", zone),
            "26-03-29T00:30 26-03-29T01:30 26-03-29T02:30");
}

TEST(Recurrence, RefusesWhatItCannotRun) {
  for (const char* bad : {"", "* * * *", "* * * * * *", "60 * * * *", "* * 0 * *", "*/0 * * * *",
                          "5-1 * * * *", "1,,2 * * * *", "1, * * * *", "* * * * 8", "@reboot"}) {
    EXPECT_FALSE(cron_rule(bad)) << bad;
  }
  for (const char* bad : {"", "Mars/Olympus", "+24", "+1", "/etc/localtime", "Etc/../UTC"}) {
    EXPECT_FALSE(cron_rule("@daily", bad)) << bad;
  }
}

TEST(Recurrence, KeepsThePhaseOfAnInterval) {
  ScheduleDefinition definition;
  definition.every_ms = 100;
  const Recurrence rule = Recurrence::of(definition).value();
  EXPECT_EQ(rule.first(1005, std::nullopt), 1105U);
  EXPECT_EQ(rule.first(1005, 2000), 2000U);
  EXPECT_EQ(rule.after(1105, 1105), 1205U);
  EXPECT_EQ(rule.after(5000, 1105), 5005U);
  EXPECT_EQ(rule.after(205, 1105), 305U);
  EXPECT_EQ(rule.after(204, 1105), 205U);
  EXPECT_EQ(rule.after(std::numeric_limits<std::int64_t>::max(), 0), std::nullopt);
}

}  // namespace
}  // namespace varve::tay
