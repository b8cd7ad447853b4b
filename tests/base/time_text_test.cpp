// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/time_text.hpp"

#include <gmock/gmock.h>

namespace varve::base {
namespace {

constexpr std::int64_t k_noon = 1'783'166'400'000'000;  // 2026-07-04T12:00:00Z
constexpr std::int64_t k_hour = 3'600'000'000;

TEST(TypedTime, ReadsEveryFormWithoutAWarning) {
  const std::pair<const char*, std::int64_t> forms[] = {
      {"2026-07-04T12:00:00Z", 0},
      {"2026-07-04t12:00:00.123456789z", 123'456},
      {"2026-07-04T12:00Z", 0},
      {"2026-07-04T14:00:00+0200", 0},
      {"2026-07-04T14:00:00,5+02:00", 500'000},
      {"2026-07-04 12:00:00+00", 0},
      {"2026-07-04 06:30:00 -0530", 0},
      {"2026-07-04 12:00:00 UTC", 0},
      {"2026-07-04", -12 * k_hour},
      {"Sat, 04 Jul 2026 14:00:00 +0200", 0},
      {"Sat Jul  4 12:00:00 UTC 2026", 0},
      {"Sat Jul  4 15:00:00 +03 2026", 0},
      {"Sat Jul  4 14:00:00 CEST 2026", 0},
      {"Sat Jul  4 08:00:00 AM EDT 2026", 0},
      {"Sat 04 Jul 2026 12:00:00 PM UTC", 0},
      {"Sat 04 Jul 2026 12:30:00 AM UTC", -23 * k_hour / 2},
      {"Sat  4 Jul 21:30:00 ACST 2026", 0},
      {"July 4, 2026 1:00 pm BST", 0},
      {"4 Jul 2026", -12 * k_hour},
      {"2026/07/04 12:00Z", 0},
      {"yesterday 14:00+02", -24 * k_hour},
      {"an hour ago", -k_hour},
      {"now-2h", -2 * k_hour},
      {"1783166400000000", 0},
      {"1783166400s", 0},
      {"1783166400000.5ms", 500},
      {"1783166400000000us", 0},
      {"1783166400000000999ns", 0},
      {"@1783166400.25", 250'000},
      {"@-1.5", -k_noon - 1'500'000},
      {"-5", -k_noon - 5},
      {"now", 0},
      {"Today", -12 * k_hour},
      {"yesterday", -36 * k_hour},
      {"tomorrow", 12 * k_hour},
      {"1h ago", -k_hour},
      {"2 days 3 hours ago", -51 * k_hour},
      {"-1h30m", -3 * k_hour / 2},
      {"+1w", 168 * k_hour},
  };
  for (const auto& [text, from_noon] : forms) {
    const auto time = parse_typed_time(text, k_noon);
    ASSERT_TRUE(time) << text;
    EXPECT_EQ(time->microseconds, k_noon + from_noon) << text;
    EXPECT_EQ(time->warning, "") << text;
  }
}

TEST(TypedTime, WarnsWhenAnotherMeaningIsLikelier) {
  const std::tuple<const char*, std::int64_t, const char*> doubts[] = {
      {"30s", 30'000'000, "write '30s ago'"},
      {"2026-07-04 12:00", k_noon, "read as UTC"},
      {"today 9:00", k_noon - 3 * k_hour, "read as UTC"},
  };
  for (const auto& [text, microseconds, advice] : doubts) {
    const auto time = parse_typed_time(text, k_noon);
    ASSERT_TRUE(time) << text;
    EXPECT_EQ(time->microseconds, microseconds) << text;
    EXPECT_THAT(time->warning, testing::HasSubstr(advice));
  }
}

TEST(TypedTime, RefusesANumberInAnotherUnitAndGivesTheRightOne) {
  for (const auto& [text, advice] :
       {std::pair("1783166400", "1783166400s or 1783166400000000"),
        std::pair("1783166400000", "1783166400000ms or 1783166400000000"),
        std::pair("1783166400000000000", "1783166400000000000ns"),
        std::pair("20260704", "2026-07-04")}) {
    EXPECT_FALSE(parse_typed_time(text, k_noon)) << text;
    EXPECT_THAT(time_refusal(text), testing::EndsWith(advice));
  }
}

TEST(TypedTime, RefusesInvalidAmbiguousAndOverflowingText) {
  for (const char* text : {"",
                           " ",
                           "-",
                           "@",
                           " ago",
                           "1h",
                           "1.5",
                           "@5s",
                           "2026-13-01",
                           "2026-02-30",
                           "2026-07-04T",
                           "2026-07-04T25:00Z",
                           "2026-07-04T12Z",
                           "2026-07-04T12:00+2",
                           "2026-07-04T12:00:00.Z",
                           "Sat Jul  4 14:00:00 XYZT 2026",
                           "Sat Jul  4 14:00:00 PM UTC 2026",
                           "Sat Jul  4 14:00:00 UTC",
                           "Jul 2026",
                           "Jul 042026",
                           "07/04/2026",
                           "2026/07-04",
                           "yesterday noon",
                           "now-",
                           "1 month ago",
                           "99999999999999w ago",
                           "99999999999999999s",
                           "99999999999999999999"}) {
    EXPECT_FALSE(parse_typed_time(text, k_noon)) << text;
  }
}

TEST(CalendarTime, RefusesAmbiguousZonesOnEveryMachine) {
  for (const std::string zone : {"CST", "CDT", "IST", "PST"}) {
    EXPECT_FALSE(parse_calendar_time("2026-07-04 12:00 " + zone)) << zone;
  }
}

}  // namespace
}  // namespace varve::base
