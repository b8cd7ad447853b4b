// SPDX-License-Identifier: MIT OR Apache-2.0
// When a recorder syncs the rows that a reader awaits, by a stepped clock.
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "record/archive/recorded_archive.hpp"
#include "tests/record/simulated_network.hpp"

namespace varve::serve::test {
namespace {

using std::chrono::milliseconds;

class EarlySync : public testing::Test, protected MonthMachine {
 protected:
  static constexpr std::string_view k_awaited = "org.example.note";
  static constexpr std::string_view k_other = "org.example.other";

  void SetUp() override {
    options_.notify = [](const std::string&) {};
    options_.awaited_collections = {std::string(k_awaited)};
    options_.synced_early = [this] { ++rings_; };
    archive_ = RecordedArchive::open(world_, "/archive", options_, counters_).value();
    ASSERT_TRUE(archive_->resume());
  }

  // Appends a row after that time, and returns how many rows are not durable.
  std::uint64_t append_after(milliseconds time, std::string_view collection) {
    pass(time);
    const jss::Event event{counters_.last_seq + 1,
                           clock.now_us(),
                           0,
                           static_cast<std::uint8_t>(jss::Kind::remove),
                           "did:web:a",
                           collection,
                           "k",
                           "",
                           {}};
    EXPECT_TRUE(archive_->append({&event, 1}));
    return counters_.recorded - counters_.durable;
  }
  void pass(milliseconds time) { clock.advance_ns(std::chrono::nanoseconds(time).count()); }

  RecordWorld world_{disk, clock};
  RecordOptions options_;
  RecordCounters counters_;
  std::unique_ptr<RecordedArchive> archive_;
  int rings_ = 0;
};

TEST_F(EarlySync, IsOnlyForAwaitedRowsAndAtMostEvery50Milliseconds) {
  EXPECT_EQ(append_after(milliseconds(100), k_other), 1U);
  EXPECT_EQ(append_after(milliseconds(100), k_other), 2U);
  EXPECT_FALSE(archive_->time_to_early_sync());
  EXPECT_EQ(append_after(milliseconds(1), k_awaited), 0U);
  EXPECT_EQ(append_after(milliseconds(10), k_awaited), 1U);
  EXPECT_EQ(append_after(milliseconds(39), k_other), 2U);
  EXPECT_EQ(archive_->time_to_early_sync(), milliseconds(1));
  pass(milliseconds(1));
  ASSERT_TRUE(archive_->maintain());
  EXPECT_EQ(counters_.durable, 5U);
  EXPECT_EQ(append_after(milliseconds(100), k_other), 1U);
  EXPECT_EQ(append_after(milliseconds(500), k_other), 0U);
  EXPECT_EQ(rings_, 2);
}

TEST_F(EarlySync, EndsUnderLoadAndReturnsAfterIt) {
  int syncs = 0;
  for (int row = 0; row < 5000; ++row) {
    syncs += append_after(milliseconds(2), k_awaited) == 0 ? 1 : 0;
  }
  EXPECT_GE(syncs, 19);  // in ten seconds
  EXPECT_LE(syncs, 25);
  pass(milliseconds(1000));
  ASSERT_TRUE(archive_->maintain());
  EXPECT_EQ(append_after(milliseconds(50), k_awaited), 0U);
}

}  // namespace
}  // namespace varve::serve::test
