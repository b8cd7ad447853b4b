// SPDX-License-Identifier: MIT OR Apache-2.0
// The policies of a JobStore's queues, by a clock that the test moves.
#include <gmock/gmock.h>

#include "tay/queue/files/policy_file.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class QueuePolicyTest : public ::testing::Test {
 protected:
  void begin(const QueuePolicy& policy, std::uint8_t jobs) {
    open();
    ASSERT_TRUE(store->set_policy("default", policy));
    for (std::uint8_t number = 1; number <= jobs; ++number) {
      ASSERT_TRUE(store->insert(numbered(number), work(number)));
    }
  }
  void open() {
    store.reset();
    store = JobStore::open_or_create(files, k_root, queue_options(environment)).value();
  }
  // How many jobs start after that time.
  std::size_t started_after(std::int64_t ms) {
    environment.advance_ns(ms * 1'000'000);
    const std::vector<JobInfo> started = store->start_many("default", 30).value();
    runs.insert(runs.end(), started.begin(), started.end());
    return started.size();
  }
  void finish_all(Outcome outcome = Outcome::success) {
    for (const JobInfo& run : std::exchange(runs, {})) {
      ASSERT_TRUE(store->finish(run.id, *run.execution, outcome));
    }
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<JobStore> store;
  std::vector<JobInfo> runs;
};

TEST_F(QueuePolicyTest, ConcurrencyCountsTheRunsFromBeforeAChange) {
  begin({.concurrency = 2}, 9);
  EXPECT_EQ(started_after(0), 2U);
  ASSERT_TRUE(store->set_policy("default", {.concurrency = 3}));
  EXPECT_EQ(started_after(0), 1U);
  ASSERT_TRUE(store->complete(runs[0].id, *runs[0].execution, "1") && store->cancel(runs[1].id));
  EXPECT_EQ(started_after(0), 2U);
  ASSERT_TRUE(store->set_policy("default", {.paused = true}));
  EXPECT_EQ(started_after(5000), 0U);
  EXPECT_EQ(store->statistics().value().longest_wait_ms, 0U);
  ASSERT_TRUE(store->set_policy("default", {}));
  EXPECT_EQ(started_after(0), 4U);
}

TEST_F(QueuePolicyTest, ARateCountsFromTheEndOfShortRunsAndOutlastsARestart) {
  begin({.rate = 5}, 30);
  EXPECT_EQ(started_after(0), 5U);
  EXPECT_EQ(started_after(100), 0U);
  finish_all();
  EXPECT_EQ(started_after(1000), 0U);
  EXPECT_EQ(started_after(1), 5U);
  EXPECT_EQ(started_after(1251), 5U);
  finish_all();
  open();
  EXPECT_EQ(started_after(999), 0U);
  EXPECT_EQ(started_after(300), 5U);
}

TEST_F(QueuePolicyTest, ABackoffOfDaysOutlastsCompactionsAndRestarts) {
  constexpr std::int64_t k_day_ms = 86'400'000;
  begin({.backoff_ms = k_day_ms, .max_backoff_ms = 3 * k_day_ms}, 2);
  EXPECT_EQ(started_after(0), 2U);
  for (const std::int64_t days : {1, 2, 3, 3}) {
    finish_all(Outcome::worker_failure);
    EXPECT_EQ(started_after(k_day_ms / 2), 0U);
    ASSERT_TRUE(store->compact());
    open();
    EXPECT_EQ(started_after(days * k_day_ms - k_day_ms / 2 - 1), 0U);
    EXPECT_EQ(started_after(10'000), 2U);
  }
  finish_all(Outcome::interrupted);
  EXPECT_EQ(started_after(60'000), 2U) << "an interruption is not a failure";
  finish_all(Outcome::timeout);
  ASSERT_TRUE(store->set_policy("default", {.backoff_ms = 1}));
  EXPECT_EQ(started_after(5000), 2U) << "before the 16 s that the log states";
  open();
}

TEST_F(QueuePolicyTest, AChangeSurvivesEveryCrashAndEveryFailingCall) {
  begin({.concurrency = 1}, 1);
  store.reset();
  files.settle();
  const auto run = [](io::SimulatedFileSystem& disk, Promises& promises) {
    io::FixedEnvironment clock;
    const auto opened = JobStore::open(disk, k_root, queue_options(clock));
    for (std::uint32_t limit = 2;
         limit <= 3 && opened && (*opened)->set_policy("default", {.concurrency = limit});
         ++limit) {
      promises.acknowledge(limit);
    }
  };
  const auto check = [](io::SimulatedFileSystem& disk, const Claim& claim) -> std::string {
    io::FixedEnvironment clock;
    const auto opened = JobStore::open(disk, k_root, queue_options(clock));
    if (!opened) {
      return opened.error().text();
    }
    const std::uint32_t limit = (*opened)->policies().value()["default"].concurrency;
    return limit >= std::max<std::uint64_t>(claim.owed(), 1) &&
                   (*opened)->set_policy("q", {.paused = true})
               ? ""
               : "a policy is lost";
  };
  const auto crashed = varve::test::every_crash(files.image(), run, check, {});
  EXPECT_EQ(crashed.problems, 0U) << crashed.first_problem;
  EXPECT_GT(crashed.report.states, 5U);
  varve::test::CallOptions calls;
  calls.crash_candidates = 1;
  calls.kinds = {io::FaultKind::io_error};
  const auto failed = varve::test::every_call(files.image(), run, check, calls);
  EXPECT_EQ(failed.problems, 0U) << failed.first_problem;
}

TEST_F(QueuePolicyTest, NoDamagedByteOfTheFileGoesUnnoticed) {
  begin({.paused = true}, 0);
  const std::string path = std::string(k_root) + '/' + std::string(k_policies_name);
  const Bytes intact = files.get(path).value();
  for (std::size_t at = 0; at < 2 * intact.size(); ++at) {
    Bytes bytes = intact;
    bytes[at / 2] ^= std::byte{1};
    bytes.resize(at % 2 == 0 ? at / 2 : bytes.size());
    ASSERT_TRUE(files.erase(path) && files.put(path, bytes));
    EXPECT_FALSE(read_policies(*files.open_directory(k_root).value())) << at;
  }
}

}  // namespace
}  // namespace varve::tay::test::queues
