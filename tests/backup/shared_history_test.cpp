// SPDX-License-Identifier: MIT OR Apache-2.0
// How far two copies share a history, and what pruning concludes from that.
#include "engine/backup/shared_history.hpp"

#include <gmock/gmock.h>

#include "jss/read/gap_notes.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

std::optional<model::SharedHistory> history_with(BackedUpStore& store, const std::string& copy,
                                                 model::HistoryRequest request = {}) {
  request.threads = 1;
  const auto earlier = done(store.format.open(store.disk, copy, {.threads = 1, .options = {}}));
  const auto later =
      done(store.format.open(store.disk, store.k_path, {.threads = 1, .options = {}}));
  return done(model::shared_history(store.format, *earlier, *later, request));
}

TEST(SharedHistory, EndsAtTheFirstDifferentRecordWhateverTheWindow) {
  for (const char* const kind : {"log", "tay2", "jss"}) {
    BackedUpStore store(kind);
    const std::uint64_t first = store.kind == "log" ? 0 : 1;
    store.append(4);
    const std::string common = store.back_up();
    store.append(6);
    const std::string abandoned = store.back_up();
    store.restore(common);
    for (const std::size_t window : {1U, 3U, 100U}) {
      const auto shorter = history_with(store, abandoned, {.window_records = window}).value();
      EXPECT_EQ(shorter.parted_at, std::nullopt) << kind;
      EXPECT_EQ(shorter.lacking.size(), 6U) << kind;
    }
    store.append(8);
    for (const std::size_t window : {1U, 3U, 100U}) {
      SCOPED_TRACE(store.kind + std::to_string(window));
      const auto parted = history_with(store, abandoned, {.window_records = window}).value();
      EXPECT_EQ(parted.parted_at, first + 5);
      EXPECT_EQ(parted.proven_to, first + 4);
      const auto same = history_with(store, common, {.window_records = window}).value();
      EXPECT_EQ(same.parted_at, std::nullopt);
      EXPECT_EQ(same.lacking_count, 0U);
    }
  }
}

TEST(SharedHistory, ADocumentsRecordsHaveNoNumbers) {
  BackedUpStore store("kladde");
  EXPECT_FALSE(history_with(store, store.back_up()));
}

// The log has orders 10 to 12 and 70 on, where the returned backup has 10 to 15.
std::string abandon_orders(BackedUpStore& log) {
  log.append_orders(10, 13);
  const std::string common = log.back_up();
  log.append_orders(13, 16);
  const std::string abandoned = log.night();
  const std::string segment = model::relative_to_store(log.k_path, log.segment(0));
  // As with `cp`, which leaves no sign of a replacement.
  log.put(segment, log.content(common + '/' + segment));
  log.put("committed_end", "");
  log.append_orders(70, 75);
  return abandoned;
}

TEST(PruningOfRepeats, AnEqualLastRecordHidesNoRestore) {
  BackedUpStore log("log");
  const std::string abandoned = abandon_orders(log);
  EXPECT_EQ(history_with(log, abandoned + "/store").value().parted_at, 7U);
  log.night();
  EXPECT_TRUE(log.exists(abandoned));
  EXPECT_THAT(log.warning, ::testing::HasSubstr("it has records that the store has lost"));
}

TEST(PruningOfRepeats, NorDoesADropThatLeavesOnlyThatRecord) {
  BackedUpStore log("log");
  log.append_orders(10, 13);
  const std::string common = log.night(2);
  log.append_orders(13, 16);
  const std::string abandoned = log.night(2);
  log.replace_by(common);
  log.append_orders(70, 75);
  done(log.journal()->drop_before_number(12));
  const auto shared = history_with(log, abandoned + "/store").value();
  EXPECT_EQ(shared.removed_to, 11U);
  EXPECT_EQ(shared.proven_to, std::nullopt);
  log.night();
  EXPECT_TRUE(log.exists(abandoned));
}

// An archive of three segments, which was filled completely after the backup `before`.
class PruningAfterAFill : public ::testing::Test {
 protected:
  PruningAfterAFill() {
    for (int segment = 0; segment < 3; ++segment) {
      feed.append_segment(4);
    }
    before = feed.night();
    feed.zero(feed.segment(1), 300, 20);
    EXPECT_TRUE(is_filled_completely(feed.fill("/backups")));
  }
  void compact() { done(feed.format.compact(feed.disk, feed.k_path, feed.writing())); }

  BackedUpStore feed{"jss"};
  std::string before;
};

TEST_F(PruningAfterAFill, ACompactionIsNoLoss) {
  feed.delete_post(2);
  feed.delete_post(13);
  compact();
  feed.night();
  EXPECT_EQ(feed.warning, "");
  EXPECT_FALSE(feed.exists(before));
}

TEST_F(PruningAfterAFill, NorIsOneWithinAnOutdatedGap) {
  feed.delete_post(2);
  compact();
  feed.put("varve-gaps.jsonl",
           model::Gap{1, 4, 0, INT64_MAX / 2, "too old", "http://host"}.json().text() + '\n');
  feed.night();
  EXPECT_FALSE(feed.exists(before));
}

TEST_F(PruningAfterAFill, ARowThatNothingSupersedesIsNotExplained) {
  feed.delete_post(2);
  compact();
  done(feed.disk.erase(feed.segment(3)));  // with the delete
  done(feed.disk.erase(feed.path_of("varve-compaction.json")));
  feed.night();
  EXPECT_TRUE(feed.exists(before));
}

TEST_F(PruningAfterAFill, RetentionIsNoLossOnceItIsNoted) {
  done(feed.disk.erase(feed.segment(0)));
  feed.night();
  EXPECT_TRUE(feed.exists(before));
  done(jss::record_removed_segment(*done(feed.disk.open_directory(feed.k_path)), {0, 5},
                                   io::split_path(feed.segment(0)).name));
  feed.night();
  EXPECT_EQ(feed.warning, "");
  EXPECT_EQ(feed.backups(), 1U);
}

}  // namespace
}  // namespace varve::test
