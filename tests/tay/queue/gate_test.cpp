// SPDX-License-Identifier: MIT OR Apache-2.0
// Infinite retries and the gates of availability keys in a JobStore.
#include <gmock/gmock.h>

#include "tay/payload/job_options.hpp"
#include "tay/state/recurrence.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class Gates : public ::testing::Test {
 protected:
  void SetUp() override { open(); }
  void open() {
    store.reset();
    store = JobStore::open_or_create(files, k_root, queue_options(environment)).value();
  }
  void add(std::uint8_t number, const char* key = "smtp", std::uint32_t max_attempts = 10) {
    JobDefinition definition = work(number, max_attempts);
    definition.availability_key = key;
    ASSERT_TRUE(store->insert(numbered(number), definition));
    environment.advance_ns(1'000'000);
  }
  // The numbers of all jobs that start now.
  std::string start_all() {
    std::string out;
    while (const auto job = store->start_next("default").value()) {
      out += std::to_string(std::to_integer<int>(job->id.back()));
    }
    return out;
  }
  JobInfo end(std::uint8_t number, Outcome outcome) {
    const JobInfo run = store->find(numbered(number)).value().value();
    return store->finish(run.id, run.execution.value(), outcome).value();
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<JobStore> store;
};

TEST_F(Gates, AClosedGateAdmitsOneWaiterAtATimeUntilOneSucceeds) {
  add(1);
  add(2);
  add(3);
  add(4, "other");
  run_once(*store, 1, Outcome::dependency_unavailable);
  EXPECT_EQ(start_all(), "4");
  EXPECT_EQ(store->find(numbered(1)).value().value().diagnostic, 8);
  environment.advance_ns(k_minute_ns);
  EXPECT_EQ(start_all(), "1");
  end(1, Outcome::dependency_unavailable);
  EXPECT_EQ(start_all(), "");
  environment.advance_ns(k_minute_ns);
  EXPECT_EQ(start_all(), "1");
  end(1, Outcome::success);
  EXPECT_EQ(start_all(), "23");
}

TEST_F(Gates, WithoutAWaiterAnyOneJobIsTheProbe) {
  add(1);
  add(2);
  add(3);
  run_once(*store, 1, Outcome::dependency_unavailable);
  ASSERT_TRUE(store->cancel(numbered(1)));
  EXPECT_EQ(start_all(), "");
  environment.advance_ns(k_minute_ns);
  EXPECT_EQ(start_all(), "2");
  end(2, Outcome::worker_failure);
  EXPECT_EQ(start_all(), "3");
}

TEST_F(Gates, AnInsertionOpensTheGateAndWakesItsWaitersButARepetitionDoesNot) {
  add(1);
  run_once(*store, 1, Outcome::dependency_unavailable);
  add(1);
  EXPECT_EQ(start_all(), "");
  add(2);
  EXPECT_EQ(start_all(), "21");
}

TEST_F(Gates, AClosedGateSurvivesCompactionsAndRestarts) {
  add(1);
  add(2);
  run_once(*store, 1, Outcome::dependency_unavailable);
  for (int round = 0; round < 3; ++round) {
    open();
    EXPECT_EQ(start_all(), "");
    ASSERT_TRUE(store->compact());
  }
  environment.advance_ns(k_minute_ns);
  EXPECT_EQ(start_all(), "1");
}

TEST_F(Gates, AnUnavailableDependencyUsesAttemptsButNeverDiscards) {
  add(1, "smtp", 2);
  for (int run = 0; run < 3; ++run) {
    environment.advance_ns(k_minute_ns);
    ASSERT_EQ(start_all(), "1");
    EXPECT_EQ(end(1, Outcome::dependency_unavailable).next_attempt, 2U);
  }
  environment.advance_ns(k_minute_ns);
  ASSERT_EQ(start_all(), "1");
  EXPECT_EQ(end(1, Outcome::worker_failure).state, JobState::discarded);
}

TEST_F(Gates, OnlyAJobWithAKeyHasThatOutcome) {
  add(1, "");
  const JobInfo run = store->start(numbered(1)).value();
  EXPECT_EQ(
      store->finish(run.id, run.execution.value(), Outcome::dependency_unavailable).error().reason,
      "outcome");
}

TEST_F(Gates, InfiniteRetriesRepeatTheLastAttempt) {
  JobDefinition definition = work(1, 1);
  definition.retries_forever = true;
  ASSERT_TRUE(store->insert(numbered(1), definition));
  run_once(*store, 1, Outcome::worker_failure);
  ASSERT_TRUE(store->compact());
  open();
  const JobInfo info = store->find(numbered(1)).value().value();
  EXPECT_EQ(info.state, JobState::retryable);
  EXPECT_TRUE(info.definition.retries_forever);
  Job last;
  last.attempt = last.max_attempts = k_max_attempt;
  EXPECT_EQ(attempt_after(last, Outcome::timeout), 0U);
  last.retries_forever = true;
  EXPECT_EQ(attempt_after(last, Outcome::timeout), k_max_attempt);
}

TEST_F(Gates, AStoreV1RefusesBothOptions) {
  const auto old =
      JobStore::create(files, std::string(k_root) + "1", queue_options(environment, 1)).value();
  JobDefinition endless = work(1);
  endless.retries_forever = true;
  JobDefinition keyed = work(1);
  keyed.availability_key = "smtp";
  EXPECT_EQ(old->insert(numbered(1), endless).error().code, ErrorCode::unsupported);
  EXPECT_EQ(old->insert(numbered(1), keyed).error().code, ErrorCode::unsupported);
}

TEST_F(Gates, AScheduleGivesItsJobsItsOptionsAndTheEnginesId) {
  ScheduleDefinition definition;
  definition.job = work(0);
  definition.job.retries_forever = true;
  definition.job.availability_key = "smtp";
  definition.every_ms = 60'000;
  definition.job_delay_ms = 5000;
  const std::uint64_t due = store->schedule("s", definition).value().next_at_ms;
  open();
  environment.advance_ns(3 * k_minute_ns);
  ASSERT_TRUE(store->make_due_available());
  const JobInfo job = store->jobs().value().at(0);
  const std::string name = "tay-schedule-occurrence-v1:s:" + std::to_string(due);
  EXPECT_EQ(base::to_hex(job.id), base::to_hex(base::sha256(base::as_bytes(name))).substr(0, 32));
  EXPECT_EQ(job.definition.scheduled_at_ms, due + 5000);
  EXPECT_EQ(job.definition.availability_key, "smtp");
  EXPECT_TRUE(job.definition.retries_forever);
}

TEST_F(Gates, ADueTimeThatRelease09HadHalfDeliveredGetsNoSecondJob) {
  ScheduleDefinition definition;
  definition.job = work(0);
  definition.every_ms = 60'000;
  const std::uint64_t due = store->schedule("s", definition).value().next_at_ms;
  ASSERT_TRUE(store->insert(derived_job_id("schedule", std::to_string(due) + ":s"), work(0)));
  environment.advance_ns(3 * k_minute_ns);
  ASSERT_TRUE(store->make_due_available());
  EXPECT_EQ(store->schedules().value().at(0).last_at_ms, due);
  EXPECT_EQ(store->jobs().value().size(), 1U);
}

TEST(StoredCron, MayHaveWhatOnlyTheEngineAccepts) {
  ScheduleDefinition definition;
  for (const char* const cron : {"*/90 * * * *", "0,,0 * * * *", "+0 * * * *"}) {
    definition.cron = cron;
    EXPECT_FALSE(Recurrence::of(definition)) << cron;
    EXPECT_EQ(Recurrence::of(definition, true).value().after(0, 0), 3'600'000U) << cron;
  }
}

}  // namespace
}  // namespace varve::tay::test::queues
