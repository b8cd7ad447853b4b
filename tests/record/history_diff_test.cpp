// SPDX-License-Identifier: MIT OR Apache-2.0
// What a history appends, and which times a limited one reads.
#include "record/history/history_diff.hpp"

#include <gmock/gmock.h>

#include "jss/state/tombstones.hpp"
#include "tests/record/recorded_story.hpp"

namespace varve::serve::test {
namespace {

// The letters and keys of the rows that are appended.
std::string difference_of(const std::string& recorded, const std::string& fetched,
                          bool is_partial) {
  const RecordedStory story(recorded);
  HistoryDiff diff(*story.archive,
                   {HistoryScope::of({}), story.counters.last_seq, {}, is_partial, is_partial});
  for (const jss::test::Row& row : parse_story(fetched)) {
    EXPECT_TRUE(diff.add_fetched(row.event()));
  }
  EXPECT_TRUE(diff.compare({}, [] { return false; }));
  std::string text;
  const std::vector<jss::Event> rows = diff.changes.next().value();
  for (const jss::Event& row : rows) {
    text += text.empty() ? "" : " ";
    text += jss::is_commit(row.kind)                   ? (row.payload.empty() ? "d" : "r")
            : jss::ends_account(row.kind, row.payload) ? "e-"
                                                       : "t-";
    text += row.rkey;
  }
  return text;
}

TEST(RecordDifference, HidesFirstAndSparesWhatFollowsADeletion) {
  EXPECT_EQ(difference_of("", "ca1 cb2 t-3", false), "t- ra rb");
  EXPECT_EQ(difference_of("ca1", "ca1 e-2 cb3", false), "da e- rb");
  EXPECT_EQ(difference_of("ca1 cb3", "ca1 e-2 cb3", false), "da");
}

TEST(RecordDifference, OfAPartialHistoryRespectsTheLaterRows) {
  const std::vector<std::array<std::string, 3>> cases = {
      {"ca1 cb9", "ua5 cc6", "ra rc"},
      {"ca1 cb9", "da5", "da"},
      {"cb9", "da5", "da"},
      {"da9", "ca5", ""},
      {"ua9", "ca5", ""},
      {"e-9", "ca5", ""},
      {"s-9 rb9", "ca5 cb6", ""},
      {"e-1", "ca5", "ra"},
      {"ca9", "da5", ""},
      {"ca1 cb9", "e-5", "da"},
      {"ca1 ca9", "ua4 e-5", ""},
      {"ca1 cb2 cc9", "s-5 rb5", "da rb"},
      {"t-9", "e-5", ""},
      {"cc9", "ca4 cb4 s-5 rb5", "da rb"},
      {"s-5 rb5", "ca4 cb4 s-5 rb5", ""},
      {"cb9", "ca4 e-5 t-6", "t- da"},
  };
  for (const auto& [recorded, fetched, wanted] : cases) {
    EXPECT_EQ(difference_of(recorded, fetched, true), wanted) << recorded << " | " << fetched;
  }
}

TEST(RecordDifference, RestatesAValueThatHasReturnedButNoneThatIsMerelyListed) {
  for (const bool is_listing : {false, true}) {
    const RecordedStory story("ca1");
    HistoryDiff diff(*story.archive, {.scope = HistoryScope::of({}),
                                      .last_seq = 1,
                                      .incomplete = {},
                                      .is_partial = !is_listing,
                                      .unread = {{4 * k_diff_hour_us, 6 * k_diff_hour_us}},
                                      .is_listing = is_listing});
    jss::test::Row later = parse_story("ra5").front();
    later.payload = parse_story("ca1").front().payload;
    ASSERT_TRUE(diff.add_fetched(later.event()));
    ASSERT_TRUE(diff.compare({}, [] { return false; }));
    EXPECT_EQ(diff.changes.next().value().size(), is_listing ? 0U : 1U);
  }
}

// The reader may have had the record's creation from the lost rows, but not its second deletion.
TEST(RecordDifference, DeletesARecordAgainThatReturnedWithinLostRows) {
  for (const bool has_lost_rows : {false, true}) {
    const RecordedStory story("ca1 da2");
    std::vector<TimeSpan> unread;
    if (has_lost_rows) {
      unread.push_back({4 * k_diff_hour_us, 7 * k_diff_hour_us});
    }
    HistoryDiff diff(*story.archive, {.scope = HistoryScope::of({}),
                                      .last_seq = 2,
                                      .incomplete = {},
                                      .is_partial = true,
                                      .adds_deletes = true,
                                      .unread = unread});
    for (const jss::test::Row& row : parse_story("ca5 da6")) {
      ASSERT_TRUE(diff.add_fetched(row.event()));
    }
    ASSERT_TRUE(diff.compare({}, [] { return false; }));
    const std::vector<jss::Event> rows = diff.changes.next().value();
    ASSERT_EQ(rows.size(), has_lost_rows ? 1U : 0U);
    EXPECT_TRUE(rows.empty() || is_kind(rows[0].kind, jss::Kind::remove));
  }
}

// It has one record that the archive no longer has.
class ReaderOfAnExpiredRecord final : public RepairOrders {
 public:
  bool has_order() override { return false; }
  RepairOrder take_order() override { return {}; }
  void finish_order(const RepairResult&) override {}
  Result<void> records_before(const AccountTimes& cuts, const UriVisitor& visit,
                              const std::function<bool()>&) override {
    EXPECT_TRUE(cuts.contains("did:plc:ada"));
    return visit({"at://did:plc:ada/org.example.post/a", "at://did:plc:ada/org.example.post/x"});
  }
  Result<std::vector<std::string>> stored_accounts(const serve::NameSet& /*collections*/,
                                                   const std::function<bool()>&) override {
    return {};
  }
  Result<std::vector<ReadAccount>> read_accounts(const std::vector<std::string>&,
                                                 const std::function<bool()>&) override {
    return {};
  }
};

TEST(RecordDifference, OfAListingDeletesARecordThatOnlyTheReaderHas) {
  const RecordedStory story("ca1");
  ReaderOfAnExpiredRecord reader;
  HistoryDiff diff(*story.archive, {.scope = HistoryScope::of({}),
                                    .last_seq = 1,
                                    .incomplete = {},
                                    .reader = &reader,
                                    .is_listing = true});
  std::vector<jss::test::Row> listing = parse_story("s-5 ra5");
  listing.back().payload = parse_story("ca1").front().payload;
  for (const jss::test::Row& row : listing) {
    ASSERT_TRUE(diff.add_fetched(row.event()));
  }
  ASSERT_TRUE(diff.compare({}, [] { return false; }));
  const std::vector<jss::Event> rows = diff.changes.next().value();
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_TRUE(is_kind(rows[0].kind, jss::Kind::remove));
  EXPECT_EQ(rows[0].rkey, "x");
}

TEST(RecordSpans, IncludeEveryLaterTimeThatTheArchiveLacks) {
  const RecordedStory story("ca10 cb20 cc30 cd40 ce50");
  ASSERT_TRUE(story.archive->record_gap({.first = 2, .last = 2}));
  ASSERT_TRUE(story.archive->record_gap(
      {.since_us = 41 * k_diff_hour_us, .until_us = 42 * k_diff_hour_us, .source = "host"}));
  const auto hours = [&](const SpanRequest& request, const jss::RecordNote& note) {
    std::vector<std::int64_t> found;
    const auto spans = plan_spans(*story.archive, note, story.options, request).value();
    for (const TimeSpan& span : spans) {
      for (const std::int64_t time_us : {span.since_us, span.until_us}) {
        const std::int64_t clamped = std::clamp<std::int64_t>(time_us, 0, 99 * k_diff_hour_us);
        found.push_back((clamped + k_diff_hour_us / 2) / k_diff_hour_us);
      }
    }
    return found;
  };
  using testing::ElementsAre;
  jss::RecordNote note;
  EXPECT_THAT(hours({{}, true, 0, ""}, note), ElementsAre(10, 20, 41, 42));
  EXPECT_THAT(hours({{35 * k_diff_hour_us}, true, 0, ""}, note), ElementsAre(41, 42));
  EXPECT_THAT(hours({{k_diff_hour_us, 2 * k_diff_hour_us}, false, 0, ""}, note),
              ElementsAre(1, 20, 41, 42));
  EXPECT_THAT(hours({{}, true, 2, ""}, note), ElementsAre(10, 30, 41, 42)) << "a later filter";
  EXPECT_THAT(hours({{}, true, std::nullopt, ""}, note), ElementsAre(10, 99));
  note.unplaced = {{2, 2}};
  EXPECT_THAT(hours({{}, true, 0, ""}, note), ElementsAre(0, 99)) << "a lost row of a history";
}

}  // namespace
}  // namespace varve::serve::test
