// SPDX-License-Identifier: MIT OR Apache-2.0
// Leases across power failures, by a clock that the test moves. tests/queue has real workers.
#include <gtest/gtest.h>

#include "tay/queue/open_engine.hpp"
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

class LocalLeaseTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t k_owner = 7;
  static constexpr std::uint64_t k_bystander = 9;
  static constexpr std::int64_t k_day_ms = 86'400'000;

  // Leaves a job running under the lease k_owner.
  void SetUp() override {
    ASSERT_TRUE(JobStore::open_or_create(files, k_root, queue_options(environment))
                    .value()
                    ->insert(numbered(1), work(1)));
    restart();
    connect(k_owner);
    ask("register_tasks", Json::object().set("tasks", Json::array()).set("all_tasks", true));
    ask("resume", Json::object().set("received", 0));
    ASSERT_EQ(state_after(0), JobState::executing);
    const auto sent = varve::test::QueueServer::messages_in(worker_.output);
    MapFields order(sent.back().value);
    for (const char* const name : {"execution_id", "reservation_id", "job_id"}) {
      run.set(name, order.text(name));
    }
    run.set("attempted_at", order.time("attempted_at"));
  }
  void restart() {
    protocol_.reset();
    scheduler_.reset();
    engine_.reset();
    worker_ = {};
    const auto is_held = [this](std::uint64_t from, std::uint64_t to) {
      return held.lower_bound(from) != held.lower_bound(to);
    };
    engine_.emplace(open_engine(files, k_root, queue_options(environment), is_held).value().engine);
    engine_->settle(false).value();
    protocol_.emplace(*engine_, scheduler_.emplace(*engine_), "s", false, ListenOptions());
  }
  void connect(std::uint64_t lease) {
    ask("hello", Json::object()
                     .set("mode", "worker")
                     .set("runtime_id", "test")
                     .set("max_concurrency", 1)
                     .set("store", "s"));
    ask("hold_lease", Json::object().set("lease", lease));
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
    engine_->writer().commit().value();
    return engine_->job(0).state;
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::set<std::uint64_t> held = {k_owner, k_bystander};
  Json run = Json::object();

 private:
  std::optional<JobEngine> engine_;
  std::optional<Scheduler> scheduler_;
  std::optional<JobProtocol> protocol_;
  JobPeer worker_;
};

TEST_F(LocalLeaseTest, EndsWithItsProcessAndNotWithItsConnection) {
  disconnect();
  EXPECT_EQ(state_after(k_day_ms), JobState::executing);
  held.erase(k_owner);
  EXPECT_EQ(state_after(k_lease_probe_interval_ms), JobState::retryable);
}

TEST_F(LocalLeaseTest, EndsWithItsProcessAndNotWithItsServer) {
  restart();
  EXPECT_EQ(state_after(k_day_ms), JobState::executing);
  held.erase(k_owner);
  EXPECT_EQ(state_after(k_lease_probe_interval_ms), JobState::retryable);
}

TEST_F(LocalLeaseTest, ARunWithoutItsNoteWaitsUntilEveryLiveWorkerHasDeniedIt) {
  ASSERT_TRUE(files.erase(std::string(k_root) + '/' + std::string(k_errors_name)));
  held.erase(k_owner);
  restart();
  EXPECT_EQ(state_after(k_day_ms), JobState::executing);
  connect(k_bystander);
  ask("resume", Json::object().set("received", 0));
  EXPECT_EQ(state_after(k_lease_probe_interval_ms), JobState::retryable);
}

TEST_F(LocalLeaseTest, AClaimedRunHasOnlyTheRestOfItsTimeout) {
  restart();
  connect(k_owner);
  ask("claim_run", Json(run).set("spent_ms", 50'000));
  ask("started", Json(run).set("timeout_ms", 60'000));
  EXPECT_EQ(state_after(9000), JobState::executing);
  EXPECT_EQ(state_after(1000), JobState::retryable);
}

}  // namespace
}  // namespace varve::tay::test::queues
