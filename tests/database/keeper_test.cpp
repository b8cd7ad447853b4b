// SPDX-License-Identifier: MIT OR Apache-2.0
// An exporter and its keeper: what it misses, where it continues, and which fetched rows it takes.
#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "database/drivers/database.hpp"
#include "database/export_database.hpp"
#include "jss/codec/layout.hpp"
#include "jss/format.hpp"
#include "tests/support.hpp"
#include "varve/jss.hpp"

namespace varve::test {
namespace {

using database::MissedTime;
using testing::ElementsAre;
using testing::IsEmpty;

constexpr std::int64_t keeper_time(std::int64_t second) {
  return 1'783'000'000'000'000 + second * 1'000'000;
}

class KeptDatabase : public testing::Test,
                     public database::ArchiveKeeper,
                     public database::DatabaseObserver {
 protected:
  struct Row {
    std::uint64_t seq = 0;
    std::int64_t second = 0;
    std::string_view key = "";
    jss::Kind kind = jss::Kind::create;
    std::optional<std::int64_t> first_second = {};  // of a fetched row
    const char* did = "did:web:a";
  };

  KeptDatabase() {
    options_.source.path = archive_;
    options_.source.idle_exit = std::chrono::seconds(0);
    options_.resync_wait = {};
    options_.choice.tables = {"posts"};
    options_.sqlite_path = (scratch_.path() / "app.db").string();
    options_.keeper = this;
  }

  // Each call makes one segment.
  void append(const std::vector<Row>& rows) {
    if (!std::filesystem::exists(archive_)) {
      ASSERT_TRUE(jss::Writer::create(files_, archive_));
    }
    const auto writer = jss::Writer::open(files_, archive_, {}).value();
    for (const Row& row : rows) {
      const bool is_deletion = row.kind == jss::Kind::account;
      const bool is_marker = is_deletion || row.kind == jss::Kind::sync;
      const std::string_view empty_map = row.kind == jss::Kind::remove ? "" : "\xa0";
      const std::string_view payload =
          is_deletion ? "\xa2\146active\xf4\146status\147deleted" : empty_map;
      ASSERT_TRUE(writer->append(
          {row.seq, keeper_time(row.second), row.first_second ? keeper_time(*row.first_second) : 0,
           static_cast<std::uint8_t>(row.kind), row.did, is_marker ? "" : "app.bsky.feed.post",
           row.key, "", base::as_bytes(payload)}));
    }
    ASSERT_TRUE(writer->seal() && writer->close());
  }
  void lose_segment(int number) {
    std::filesystem::remove(archive_ + "/seg_000000000" + std::to_string(number) + ".jss");
  }
  void list_gap(const std::string& line) {
    std::ofstream(archive_ + "/varve-gaps.jsonl", std::ios::app) << line << '\n';
  }

  Result<void> run() {
    database::DatabaseCounters counters;
    return database::keep_database(jss::format(), files_, options_, *this, counters);
  }
  std::int64_t bytes_read_by_run() {
    const auto so_far = [] {
      std::string name;
      std::int64_t bytes = 0;
      std::ifstream("/proc/self/io") >> name >> bytes;
      return bytes;
    };
    const std::int64_t before = so_far();
    EXPECT_TRUE(run());
    return so_far() - before;
  }
  // Long ones, which compress badly. Each ends in a letter and a digit.
  static std::vector<std::string> random_keys(std::size_t count) {
    std::mt19937_64 random(count);
    std::vector<std::string> made(count);
    for (std::string& key : made) {
      while (key.size() < 180) {
        key += std::to_string(random());
      }
      key += "x1";
    }
    return made;
  }
  std::vector<std::string> sql(const std::string& text) {
    return database::open_sqlite(files_, options_.sqlite_path, "", database::Access::reader)
        .value()
        ->run(text)
        .value();
  }
  // The keys of the posts after another run, joined.
  std::string keys() {
    const auto done = run();
    EXPECT_TRUE(done) << done.error().text();
    std::string joined;
    for (const std::string& uri : sql("select uri from posts order by 1")) {
      joined += uri.substr(uri.rfind('/') + 1);
    }
    return joined;
  }

  std::optional<std::int64_t> complete_us() override { return complete_us_; }
  std::uint64_t complete_seq() override { return complete_seq_; }
  std::optional<std::int64_t> recorded_since_us() override { return recorded_since_us_; }
  std::uint64_t history_seq() override { return history_seq_; }
  std::chrono::microseconds rewind_within(std::uint64_t first, std::uint64_t last) override {
    return std::chrono::minutes(first <= rewind_seq_ && rewind_seq_ <= last ? 1 : 0);
  }
  void lacks(const std::vector<MissedTime>& missed, bool is_new) override {
    if (is_new || missed != missed_) {
      fetched_.reset();
    }
    missed_ = missed;
  }
  std::optional<database::FetchedTimes> fetched() override { return fetched_; }
  void warn(const std::string& text) override { warnings_.push_back(text); }
  void say(const std::string&) override {}
  void add(Finding) override {}

  ScratchDirectory scratch_;
  io::FileSystem& files_ = io::posix_file_system();
  const std::string archive_ = (scratch_.path() / "feed").string();
  database::DatabaseOptions options_;
  std::optional<std::int64_t> complete_us_ = keeper_time(1000);
  std::uint64_t complete_seq_ = 0;
  std::optional<std::int64_t> recorded_since_us_;
  std::uint64_t history_seq_ = 0;
  std::uint64_t rewind_seq_ = 0;
  std::vector<MissedTime> missed_;
  std::optional<database::FetchedTimes> fetched_;
  std::vector<std::string> warnings_;
};

constexpr jss::Kind k_fetched = jss::Kind::create_resync;

TEST_F(KeptDatabase, ARecordWaitsForItsParentUntilItIsDeleted) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  sql("alter table posts add column parent as ('at://did:web:a/app.bsky.feed.post/p') "
      "references posts (uri)");
  append({{2, 20, "b"}, {3, 20, "", jss::Kind::sync}, {4, 20, "c"}, {5, 20, "d"}});
  EXPECT_EQ(keys(), "");
  // A fetch must also end the records that only wait.
  const database::AccountCut cut{"did:web:a", keeper_time(30)};
  std::size_t listed = 0;
  ASSERT_TRUE(database::records_before(files_, options_, {&cut, 1}, [&](const auto& uris) {
    listed += uris.size();
    return Result<void>();
  }));
  EXPECT_EQ(listed, 2U);
  append({{6, 30, "c", jss::Kind::remove}, {7, 30, "p"}});
  EXPECT_EQ(keys(), "dp");
  append({{8, 40, "p", jss::Kind::remove}, {9, 40, "", jss::Kind::sync}});
  EXPECT_EQ(keys(), "");
  append({{10, 50, "e"}, {11, 50, "", jss::Kind::sync}, {12, 50, "p"}});
  sql("create table seen (uri text)");
  sql("create trigger note after insert on posts begin insert into seen values (new.uri); end");
  EXPECT_EQ(keys(), "p");
  EXPECT_THAT(sql("select count(*) from seen"), ElementsAre("1"));
}

TEST_F(KeptDatabase, ARestartReadsNoEarlierSegment) {
  std::vector<std::int64_t> costs;
  std::uint64_t seq = 0;
  for (const std::size_t count : {2U, 2000U}) {
    const std::vector<std::string> noise = random_keys(count);
    std::vector<Row> rows;
    rows.reserve(count);
    for (const std::string& key : noise) {
      rows.push_back({++seq, 10, key, jss::Kind::remove});
    }
    append(rows);
    append({{++seq, 10, "a"}});
    ASSERT_TRUE(run());
    append({{++seq, 10, "b"}});
    costs.push_back(bytes_read_by_run());
  }
  EXPECT_LT(costs[1] - costs[0], 20'000);  // the segment has 150 KB
}

TEST_F(KeptDatabase, ARetryCostsTheSameHoweverManyRecordsWait) {
  append({{1, 10, "p"}});
  ASSERT_TRUE(run());
  // The parent of each post has the same key without its digits.
  sql("alter table posts add column parent as (rtrim(uri, '0123456789')) references posts (uri)");
  std::vector<std::int64_t> costs;
  std::uint64_t seq = 1;
  for (const auto& [parent, count] : {std::pair{"a", 100U}, {"b", 1900U}}) {
    std::vector<std::string> orphans = random_keys(count);
    orphans.push_back(parent + std::string("1"));
    std::vector<Row> rows;
    rows.reserve(orphans.size());
    for (const std::string& key : orphans) {
      rows.push_back({++seq, 10, key});
    }
    append(rows);
    append({{++seq, 10, "p"}});
    ASSERT_TRUE(run());
    append({{++seq, 10, parent}});
    costs.push_back(bytes_read_by_run());
  }
  EXPECT_EQ(keys(), "aa1bb1p");
  EXPECT_LT(costs[1] - costs[0], 150'000);  // the lists have over 1.5 MB
}

TEST_F(KeptDatabase, TakesNoRecordAgainThatARefetchHadBroughtBeforeItHadAKeeper) {
  append({{1, 10, "a"}});
  append({{2, 20, "b"}, {3, 30, "c"}});
  append({{4, 40, "d"}, {5, 40, "b", k_fetched, 20}});
  lose_segment(1);
  list_gap(R"({"first":2,"last":3})");
  EXPECT_EQ(keys(), "abd");
  sql("drop table varve_missed");
  sql("drop table varve_reached");
  sql("update varve_gap_bounds set state = 'missed'");
  sql("delete from posts where uri like '%/b'");
  EXPECT_EQ(keys(), "ad");
  append({{6, 40, "b", k_fetched, 20}, {7, 40, "c", k_fetched, 30}});
  EXPECT_EQ(keys(), "acd");
}

TEST_F(KeptDatabase, AppliesNoRowAgainThatReturnsToItsArchive) {
  append({{1, 10, "a"}});
  append({{2, 20, "b"}});
  append({{3, 30, "b", jss::Kind::remove}, {4, 40, "c"}});
  EXPECT_EQ(keys(), "ac");
  lose_segment(2);
  lose_segment(1);
  EXPECT_EQ(keys(), "ac");
  history_seq_ = 9;  // as after a takeover
  append({{2, 20, "b"}});
  EXPECT_EQ(keys(), "ac");
  append({{5, 50, "d"}});
  EXPECT_EQ(keys(), "acd");
}

TEST_F(KeptDatabase, TakesOnlyWhatALostArchiveHasMissedAndThenClosesTheGap) {
  append({{1, 10, "a"}, {2, 20, "b"}, {3, 20, "c"}});
  EXPECT_EQ(keys(), "abc");
  sql("delete from posts where uri like '%a' or uri like '%c'");
  std::filesystem::remove_all(archive_);
  append({{9, 50, "f"}});
  EXPECT_EQ(keys(), "bf");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(20), keeper_time(50)}));
  EXPECT_EQ(warnings_.size(), 1U);
  EXPECT_EQ(sql("select 1 from varve_gaps").size(), 1U);

  // "d" has the time of the last event that was read.
  fetched_ = {missed_, INT64_MIN, 14};
  append(
      {{10, 50, "a", k_fetched, 10}, {11, 50, "c", k_fetched, 20}, {12, 50, "d", k_fetched, 20}});
  EXPECT_EQ(keys(), "bdf");
  EXPECT_EQ(missed_.size(), 1U);
  append({{13, 50, "e", k_fetched, 30}, {14, 50, "b", jss::Kind::remove}});
  EXPECT_EQ(keys(), "def");
  EXPECT_THAT(missed_, IsEmpty());
  EXPECT_THAT(sql("select 1 from varve_gaps"), IsEmpty());

  history_seq_ = 15;
  append({{15, 50, "g", k_fetched, 5}, {16, 50, "h", k_fetched, 6}});
  EXPECT_EQ(keys(), "defg");
}

TEST_F(KeptDatabase, TakesFromAListingOnlyWhatItWasNeverGiven) {
  append({{1, 10, "a"}, {2, 20, "b"}, {3, 20, "c"}});
  EXPECT_EQ(keys(), "abc");
  sql("delete from posts where uri like '%a'");  // before the first history
  options_.notes_deliveries = true;
  append({{4, 30, "d"}});
  EXPECT_EQ(keys(), "bcd");
  options_.notes_deliveries = false;
  append({{5, 40, "e"}});
  EXPECT_EQ(keys(), "bcde");
  sql("delete from posts where uri not like '%b'");

  std::filesystem::remove_all(archive_);
  append({{1, 50, "a", k_fetched},
          {2, 50, "c", k_fetched},
          {3, 50, "d", k_fetched},
          {4, 50, "e", k_fetched},
          {5, 50, "f", k_fetched}});
  EXPECT_EQ(keys(), "bf");
  append({{6, 60, "c", jss::Kind::remove}, {7, 61, "c"}});
  EXPECT_EQ(keys(), "bcf");
}

TEST_F(KeptDatabase, ForgetsWhatItWasGivenOfADeletedAccountAndOfNoOther) {
  using namespace std::string_view_literals;
  options_.notes_deliveries = true;
  append({{1, 1, "a"},
          {2, 2, "b\0"sv},
          {.seq = 3, .second = 3, .key = "c", .did = "did:web:a.b"},
          {.seq = 4, .second = 4, .key = "d", .did = "did:web:a/b"}});
  ASSERT_TRUE(run());
  EXPECT_THAT(sql("select count(*) from varve_delivered"), ElementsAre("4"));
  append({{5, 5, "", jss::Kind::account}});
  ASSERT_TRUE(run());
  EXPECT_THAT(sql("select did from varve_delivered order by 1"),
              ElementsAre("did:web:a.b", "did:web:a/b"));
}

TEST_F(KeptDatabase, MissesNoRowOfAListingThatIsRepeatedInAnotherOrder) {
  options_.notes_deliveries = true;
  append({{1, 10, "a"}});
  append({{2, 10, "b", k_fetched}, {3, 10, "c", k_fetched}});
  EXPECT_EQ(keys(), "abc");
  sql("delete from posts where uri not like '%c'");
  lose_segment(1);
  append({{2, 10, "d", k_fetched}, {3, 10, "b", k_fetched}, {4, 10, "c", k_fetched}});
  EXPECT_EQ(keys(), "cd");
}

TEST_F(KeptDatabase, WaitsForARenumberedTailAndRepeatsNothing) {
  append({{1, 10, "a"}});
  append({{2, 20, "b"}, {3, 30, "c"}});
  EXPECT_EQ(keys(), "abc");
  sql("delete from posts where uri not like '%a'");
  complete_us_.reset();
  lose_segment(1);
  append({{5, 20, "b"}});
  EXPECT_EQ(keys(), "a");
  append({{6, 30, "c"}, {7, 40, "d"}});
  EXPECT_EQ(keys(), "ad");
  EXPECT_THAT(missed_, IsEmpty());
  EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(KeptDatabase, WaitsForATailWhoseLossTheRecorderHasNotNoticed) {
  append({{1, 10, "a"}});
  append({{2, 20, "b"}, {3, 30, "c"}});
  EXPECT_EQ(keys(), "abc");
  sql("delete from posts where uri not like '%a'");
  complete_seq_ = 3;
  lose_segment(1);
  EXPECT_EQ(keys(), "a");
  append({{2, 20, "b"}, {3, 30, "c"}, {4, 40, "d"}});
  EXPECT_EQ(keys(), "ad");
}

TEST_F(KeptDatabase, MissesTheTimesOfTheGapsWithinOneBlock) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  append({{2, 20, "b"}, {4, 40, "d"}, {5, 50, "e"}, {7, 70, "g"}});
  list_gap(R"({"first":3,"last":3})");
  list_gap(R"({"first":6,"last":6})");
  EXPECT_EQ(keys(), "abdeg");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(20), keeper_time(40)},
                                   MissedTime{keeper_time(50), keeper_time(70)}));
  append({{8, 70, "c", k_fetched, 30}, {9, 70, "f", k_fetched, 60}});
  EXPECT_EQ(keys(), "abcdefg");
}

TEST_F(KeptDatabase, TakesAFetchedRecordThatIsAheadOfTheStream) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  append({{2, 10, "b", k_fetched, 5}, {3, 10, "c", k_fetched, 11}});
  EXPECT_EQ(keys(), "ac");
}

TEST_F(KeptDatabase, StopsAtAMissingSegmentUntilItIsListed) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  append({{2, 20, "b"}});
  append({{3, 30, "c"}});
  lose_segment(1);
  EXPECT_EQ(run().error().code, ErrorCode::damaged);
  list_gap(R"({"first":2,"last":2})");
  EXPECT_EQ(keys(), "ac");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(10), keeper_time(30)}));
  fetched_ = {missed_, keeper_time(15), 3};
  EXPECT_EQ(keys(), "ac");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(10), keeper_time(15)}));
  EXPECT_EQ(sql("select 1 from varve_gaps").size(), 1U);
}

TEST_F(KeptDatabase, ListsAMissingSegmentThatItPasses) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  append({{2, 20, "b"}});
  append({{3, 30, "c"}});
  lose_segment(1);
  list_gap(R"({"first":2,"last":2})");
  EXPECT_EQ(keys(), "ac");
  EXPECT_THAT(warnings_, ElementsAre(testing::HasSubstr("may have missed a deletion")));
  EXPECT_EQ(sql("select 1 from varve_gaps").size(), 1U);
}

TEST_F(KeptDatabase, ListsExpiredEventsButNoLossThatItHadRead) {
  append({{1, 10, "a"}});
  append({{2, 20, "b"}});
  append({{3, 30, "c"}});
  EXPECT_EQ(keys(), "abc");
  lose_segment(1);
  list_gap(R"({"first":2,"last":2})");
  EXPECT_EQ(keys(), "abc");
  EXPECT_THAT(missed_, IsEmpty());
  append({{4, 40, "d"}});
  append({{5, 50, "e"}});
  for (const int number : {0, 2, 3}) {
    lose_segment(number);
  }
  EXPECT_EQ(keys(), "abce");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(30), keeper_time(50)}));
  EXPECT_EQ(sql("select 1 from varve_gaps").size(), 1U);
}

TEST_F(KeptDatabase, MissesExpiredEventsAlthoughAnOlderOneFollowsThem) {
  append({{1, 10, "a"}, {2, 20, "b"}});
  EXPECT_EQ(keys(), "ab");
  append({{3, 30, "c"}});
  append({{4, 10, "a"}, {5, 200, "d"}});
  rewind_seq_ = 4;
  lose_segment(0);
  lose_segment(1);
  EXPECT_EQ(keys(), "abd");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(20), keeper_time(200)}));
  EXPECT_EQ(sql("select 1 from varve_gaps").size(), 1U);
}

TEST_F(KeptDatabase, MissesExpiredEventsThatAreLaterThanTheFirstRowOfARewind) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  append({{2, 30, "c"}});
  append({{3, 20, "b"}, {4, 200, "d"}});
  rewind_seq_ = 3;
  lose_segment(0);
  lose_segment(1);
  EXPECT_EQ(keys(), "abd");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(10), keeper_time(80)}));
  append({{5, 200, "c", k_fetched, 30}});
  EXPECT_EQ(keys(), "abcd");
}

TEST_F(KeptDatabase, DoubtsANewerArchiveWhoseExpiredRowsEndAtItsCursor) {
  append({{1, 10, "a"}});
  EXPECT_EQ(keys(), "a");
  std::filesystem::remove_all(archive_);
  append({{1, 20, "b"}});
  append({{2, 30, "c"}});
  lose_segment(0);
  recorded_since_us_ = keeper_time(15);
  EXPECT_EQ(keys(), "ac");
  EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(10), keeper_time(30)}));
}

TEST_F(KeptDatabase, EndsAnInterruptedResyncOnlyAfterTheFetch) {
  append({{1, 10, "a"}, {2, 11, "b"}, {3, 12, "c"}});
  EXPECT_EQ(keys(), "abc");
  append({{4, 20, "", jss::Kind::sync}, {5, 20, "a", k_fetched}});
  append({{6, 20, "b", k_fetched}});
  append({{7, 90, "d"}});
  lose_segment(2);
  list_gap(R"({"first":6,"last":6})");
  EXPECT_EQ(keys(), "abcd");
  append({{8, 90, "b", k_fetched, 20}});
  fetched_ = {missed_, INT64_MIN, 8};
  EXPECT_TRUE(run());
  EXPECT_EQ(keys(), "abd");
}

TEST_F(KeptDatabase, AFetchDuringAResyncConfirmsRowsButBringsNoDeletedOneBack) {
  for (const bool has_trigger : {false, true}) {
    SCOPED_TRACE(has_trigger);
    std::filesystem::remove_all(archive_);
    options_.sqlite_path += '2';
    complete_us_ = keeper_time(1000);
    append({{1, 10, "a"}, {2, 11, "b"}, {3, 12, "c"}});
    EXPECT_EQ(keys(), "abc");
    if (has_trigger) {
      sql("create trigger note after insert on posts begin select 1; end");
    }
    complete_us_.reset();  // the resync stays open
    append({{4, 20, "", jss::Kind::sync}, {5, 20, "a", k_fetched}, {6, 30, "d"}});
    EXPECT_EQ(keys(), "abcd");
    sql("delete from posts where uri like '%a' or uri like '%d'");
    append({{7, 40, "e"},
            {8, 40, "a", k_fetched, 20},
            {9, 40, "b", k_fetched, 11},
            {10, 40, "d", k_fetched, 30},
            {11, 41, "f"},
            {12, 41, "e", k_fetched, 40}});
    complete_us_ = keeper_time(1000);
    EXPECT_EQ(keys(), "bef");
  }
}

TEST_F(KeptDatabase, DoubtsAnArchiveWithoutRowsOncePerKeeper) {
  ASSERT_TRUE(jss::Writer::create(files_, archive_));
  EXPECT_EQ(keys(), "");
  for (const std::int64_t second : {2000, 3000}) {
    awaits_first_row = false;
    complete_us_ = keeper_time(second);
    EXPECT_EQ(keys(), "");
    EXPECT_THAT(missed_, ElementsAre(MissedTime{keeper_time(second - 1000), keeper_time(second)}));
    fetched_ = {missed_, INT64_MIN, 0};
    EXPECT_EQ(keys(), "");
    EXPECT_THAT(missed_, IsEmpty());
  }
}

TEST_F(KeptDatabase, NamesAnAccountsRecordsBeforeATime) {
  append({{1, 10, "d"}, {2, 11, "a"}, {3, 12, "c"}, {4, 20, "b"}});
  EXPECT_EQ(keys(), "abcd");
  const std::vector<database::AccountCut> cuts{{"did:web:a", keeper_time(20)},
                                               {"did:web:b", keeper_time(20)}};
  const std::string posts = "at://did:web:a/app.bsky.feed.post/";
  for (std::size_t page_size = 1; page_size <= 4; ++page_size) {
    std::vector<std::string> uris;
    const auto collect = [&](const std::vector<std::string>& page) {
      EXPECT_LE(page.size(), page_size);
      uris.insert(uris.end(), page.begin(), page.end());
      return Result<void>();
    };
    ASSERT_TRUE(database::records_before(files_, options_, cuts, collect, page_size));
    EXPECT_THAT(uris, testing::UnorderedElementsAre(posts + 'a', posts + 'c', posts + 'd'));
  }
}

}  // namespace
}  // namespace varve::test
