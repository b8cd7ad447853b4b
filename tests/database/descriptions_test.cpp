// SPDX-License-Identifier: MIT OR Apache-2.0
// These texts are keys in users' databases. If this test fails, restore the text.
#include "database/gaps/descriptions.hpp"
#include "database/schema/table_entry.hpp"

#include <gtest/gtest.h>

#include <utility>

namespace varve::database {
namespace {

constexpr std::int64_t k_noon_us = 1'767'268'800'000'000;
constexpr std::int64_t k_evening_us = k_noon_us + 21'600'000'001;

TEST(StoredDescriptions, OfListedGaps) {
  constexpr std::uint64_t k_huge = std::uint64_t{1} << 61;
  const std::pair<model::Gap, const char*> cases[] = {
      {{5, 9}, "records 5 to 9 are missing"},
      {{5, 5, k_noon_us, k_evening_us, "lost"}, "record 5 is missing: lost"},
      {{.first = 5, .cause = "lost", .source = "https://example.org"},
       "records from 5 on may be missing: lost (https://example.org)"},
      {{.last = 9}, "records up to 9 may be missing"},
      {{.since_us = k_noon_us, .until_us = k_evening_us},
       "records may be missing from 2026-01-01T12:00:00.000000Z until 2026-01-01T18:00:00.000001Z"},
      {{.until_us = k_noon_us}, "records may be missing until 2026-01-01T12:00:00.000000Z"},
      {{}, "records may be missing"},
      {{k_huge, k_huge}, "1 record is missing"},
      {{k_huge, k_huge + 2}, "3 records are missing"},
      {{1, k_huge}, "records may be missing"},
      {{.first = k_huge, .since_us = k_noon_us}, "records may be missing"},
  };
  for (const auto& [gap, text] : cases) {
    EXPECT_EQ(describe_listed_gap(gap), text);
  }
}

TEST(StoredDescriptions, OfACursorThatDoesNotContinue) {
  using enum model::Continuity::Kind;
  const model::Gap gap{.first = 5, .last = 9, .cause = "why", .source = "unused"};
  EXPECT_EQ(describe_break({missing, gap}), "records 5 to 9 are missing: why");
  EXPECT_EQ(describe_break({hole, gap}), "records 5 to 9 are missing: why");
  EXPECT_EQ(describe_break({went_back, gap}), "the log went back, or was replaced: why");
  EXPECT_EQ(describe_break({another_store, gap}),
            "this is not the store that was read before: why");
}

TEST(StoredDescriptions, OfMissedTimes) {
  EXPECT_STREQ(k_before_first_row, "the time before the archive's first row");
  EXPECT_STREQ(k_expired_history, "a new table lacks the records that the archive no longer has");
  EXPECT_EQ(describe_lost_events(k_noon_us),
            "the events after 2026-01-01T12:00:00.000000Z are missing: the archive lost or removed "
            "them before they were read");
  EXPECT_EQ(describe_collection_pause("a.b.c", {k_noon_us, k_evening_us}),
            "the archive did not record a.b.c for a time after 2026-01-01T12:00:00.000000Z");
  EXPECT_EQ(describe_account_pause({k_noon_us, k_evening_us}),
            "the archive recorded only some accounts from 2026-01-01T12:00:00.000000Z to "
            "2026-01-01T18:00:00.000001Z");
}

// varve_waiting has the numbers, and varve_columns the names.
TEST(StoredColumnTypes, KeepTheirNumbersAndNames) {
  for (std::uint8_t number = 0;
       const char* const name : {"key", "text", "integer", "boolean", "time", "list", "json"}) {
    EXPECT_EQ(type_name(SqlType{number}), name);
    EXPECT_EQ((ColumnEntry{"column", name}.type()), SqlType{number++});
  }
}

}  // namespace
}  // namespace varve::database
