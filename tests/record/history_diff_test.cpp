// SPDX-License-Identifier: MIT OR Apache-2.0
// What a history appends, and which times a limited one reads.
#include "record/history/history_diff.hpp"

#include <gmock/gmock.h>

#include <sstream>

#include "jss/payload/dag_cbor_encode.hpp"
#include "jss/state/tombstones.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::serve::test {
namespace {

constexpr std::int64_t k_diff_hour_us = 3'600'000'000;

// Events of one account, each a letter, a key and an hour: "ca1" creates record a at hour 1. The
// letters are create, update, delete, resent, sync, end of the account, and takedown.
std::vector<jss::test::Row> parse_story(const std::string& story) {
  using enum jss::Kind;
  constexpr std::array k_kinds{create, update, remove, create_resync, sync, account, account};
  std::vector<jss::test::Row> rows;
  std::istringstream words(story);
  for (std::string word; words >> word;) {
    jss::test::Row& row = rows.emplace_back();
    row.seq = rows.size();
    row.kind = static_cast<std::uint8_t>(k_kinds.at(std::string_view("cudrset").find(word[0])));
    row.witnessed_at = std::stoi(word.substr(2)) * k_diff_hour_us;
    row.did = "did:plc:ada";
    row.rev = word[0] == 'e' || word[0] == 't' ? "" : word.substr(2);
    if (jss::is_commit(row.kind)) {
      row.collection = "org.example.post";
      row.rkey = word.substr(1, 1);
    }
    const std::string status = word[0] == 'e' ? "deleted" : word[0] == 't' ? "takendown" : word;
    base::Bytes body;
    EXPECT_EQ(jss::encode_dag_cbor(R"({"active":false,"status":")" + status + "\"}", body),
              nullptr);
    row.payload = word[0] == 'd' ? "" : base::as_text(body);
  }
  return rows;
}

struct RecordedStory {
  explicit RecordedStory(const std::string& story) {
    options.threads = 1;
    options.notify = [](const std::string&) {};
    archive = RecordedArchive::open(world, "/recorded", options, counters).value();
    EXPECT_TRUE(archive->resume());
    for (const jss::test::Row& row : parse_story(story)) {
      EXPECT_TRUE(archive->append(std::array{row.event()}));
    }
  }

  io::SimulatedFileSystem files;
  RecordOptions options;
  RecordCounters counters;
  RecordWorld world{files, io::system_environment()};
  std::unique_ptr<RecordedArchive> archive;
};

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
