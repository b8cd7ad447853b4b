// SPDX-License-Identifier: MIT OR Apache-2.0
// Which events of a rewind are stored.
#include "record/stream/overlap.hpp"

#include "tests/record/recorded_story.hpp"

namespace varve::serve::test {
namespace {

class StoredKeys final : public Overlap::Target {
 public:
  Result<void> take_judged(const jss::Event& event, bool is_new) override {
    if (is_new) {
      keys += event.rkey.empty() ? std::to_string(event.witnessed_at / k_diff_hour_us)
                                 : std::string(event.rkey);
    }
    return {};
  }
  Result<void> keep_newer_records(const jss::Event&) override { return {}; }
  Result<void> abandon(const Resync&) override { return {}; }
  bool was_cut(std::uint64_t) const override { return false; }

  std::string keys;  // for a status, its hour
};

std::string stored_by_rewind(const std::string& recorded, const std::string& replayed) {
  const RecordedStory story(recorded);
  const jss::RecordNote note;
  AccountLedger ledger(*story.archive, note, story.options, [] { return false; });
  StoredKeys target;
  Overlap overlap(*story.archive, ledger, target, story.options, {.cursor_us = 0},
                  {.seq = story.counters.last_seq, .time_us = story.counters.last_time_us});
  for (const jss::test::Row& row : parse_story(replayed)) {
    EXPECT_TRUE(overlap.offer(row.event()));
  }
  return target.keys;
}

TEST(RecordOverlap, ALateRowDoesNotShowThatARewindBeganAfterADeletion) {
  // An earlier rewind has appended A after the deletion, although it is older.
  EXPECT_EQ(stored_by_rewind("ca1 e-4 cA2 cc7", "cA2 cb3 e-4 cd6 cc7"), "d");
  EXPECT_EQ(stored_by_rewind("ca1 e-4 cA5 cc7", "cA5 cb6 cc7"), "b");
}

TEST(RecordOverlap, ALateStatusIsFollowedByTheLaterOnesOfItsAccount) {
  EXPECT_EQ(stored_by_rewind("ca1 o-5 o-6 cb7", "ca1 o-3 o-5 o-6 cb7"), "356");
  EXPECT_EQ(stored_by_rewind("ca1 oA5", "ca1 o-3 oA5"), "3");
  // An earlier rewind was interrupted after the late one, or has finished.
  EXPECT_EQ(stored_by_rewind("ca1 o-5 o-3", "ca1 o-3 o-5"), "5");
  EXPECT_EQ(stored_by_rewind("ca1 o-5 o-3 o-5", "ca1 o-3 o-5"), "");
  // The host has read its relay again.
  EXPECT_EQ(stored_by_rewind("ca1 o-3 o-5", "ca1 o-3 o-5 o-3 o-5"), "");
}

TEST(RecordOverlap, AStatusWithoutATimeThatHidesHolds) {
  EXPECT_EQ(stored_by_rewind("ca1 t-2 a-3", "ca1 t-2 a-3"), "");
  EXPECT_EQ(stored_by_rewind("ca1 t-2 a-3", "ca1 t-2 a-3 t-5"), "5");
  EXPECT_EQ(stored_by_rewind("t-2 a-3 ca4", "ca4 t-5 a-6 t-7"), "567");
  // The previous host has lagged, so only the order shows that the takedown is new.
  EXPECT_EQ(stored_by_rewind("ca1 t-8 a-9", "ca1 t-2 a-3 t-4"), "4");
  // A lagging host's takedown may be the old one, so its return follows. It lifts no other.
  EXPECT_EQ(stored_by_rewind("ca1 t-2 a-3", "ca1 t-7 a-8"), "78");
  EXPECT_EQ(stored_by_rewind("ca1 t-2 a-3 t-4", "ca1 t-7 a-8"), "");
}

}  // namespace
}  // namespace varve::serve::test
