// SPDX-License-Identifier: MIT OR Apache-2.0
// Leases across power failures, by a clock that the test moves. tests/queue has real workers.
#include <gtest/gtest.h>

#include "tests/life/queue/server.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class LeaseTest : public ::testing::Test {
 protected:
  static constexpr std::int64_t k_lease_ms = 30'000;

  // Leaves a job running under a lease.
  void start_leased_job() {
    ASSERT_TRUE(JobStore::open_or_create(files, k_root, queue_options(environment))
                    .value()
                    ->insert(numbered(1), work(1)));
    server = varve::test::QueueServer::start(files, k_root, environment).value();
    protocol_.emplace(server->engine, scheduler_.emplace(server->engine), "s", false,
                      ListenOptions());
    ask("hello", Json::object()
                     .set("mode", "worker")
                     .set("runtime_id", "test")
                     .set("max_concurrency", 1)
                     .set("store", "s")
                     .set("lease", 7)
                     .set("lease_ms", k_lease_ms));
    ask("register_tasks", Json::object().set("tasks", Json::array()).set("all_tasks", true));
    ask("resume", Json::object().set("received", 0));
    ASSERT_EQ(state_after(0), JobState::executing);
  }
  void ask(std::string_view type, Json fields) {
    std::string request;
    append_frame(request, type, "request", std::move(fields));
    ASSERT_TRUE(protocol_->handle(worker_, std::string_view(request).substr(4)));
  }
  void disconnect() { protocol_->disconnect(worker_, true); }
  JobState state_after(std::int64_t ms) {
    environment.advance_ns(ms * 1'000'000);
    protocol_->dispatch(std::array{&worker_});
    server->engine.writer().commit().value();
    return server->engine.job(0).state;
  }
  void lose_power(std::uint64_t seed) {
    protocol_.reset();
    scheduler_.reset();
    server.reset();
    worker_ = {};
    files.cut_power(seed);
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<varve::test::QueueServer> server;

 private:
  std::optional<Scheduler> scheduler_;
  std::optional<JobProtocol> protocol_;
  JobPeer worker_;
};

TEST_F(LeaseTest, ARunEndsOneLeaseAfterTheLastRenewal) {
  start_leased_job();
  EXPECT_EQ(state_after(k_lease_ms - 1), JobState::executing);
  ask("renew", Json::object());
  disconnect();
  EXPECT_EQ(state_after(k_lease_ms - 1), JobState::executing);
  EXPECT_EQ(state_after(1), JobState::retryable);
  EXPECT_EQ(server->engine.job(0).next_attempt, 1U);
}

class LeaseAfterPowerFailure : public LeaseTest,
                               public ::testing::WithParamInterface<std::uint64_t> {};

TEST_P(LeaseAfterPowerFailure, TheRunWaitsForItsWorkerAndThenKeepsItsAttempt) {
  start_leased_job();
  lose_power(GetParam());
  const auto store = JobStore::open(files, k_root, queue_options(environment)).value();
  EXPECT_EQ(store->settled(), 0U);
  const auto reopened_after = [&](std::int64_t ms) {
    environment.advance_ns(ms * 1'000'000);
    store->make_due_available().value();
    return store->find(numbered(1)).value().value();
  };
  EXPECT_EQ(reopened_after(k_lease_ms - 1).state, JobState::executing);
  EXPECT_EQ(reopened_after(1).state, JobState::retryable);
  EXPECT_EQ(reopened_after(60'000).state, JobState::available);
  EXPECT_EQ(store->start(numbered(1)).value().attempt, 1U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LeaseAfterPowerFailure, ::testing::Range<std::uint64_t>(1, 9));

}  // namespace
}  // namespace varve::tay::test::queues
