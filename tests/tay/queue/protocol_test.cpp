// SPDX-License-Identifier: MIT OR Apache-2.0
// The greeting, the server's defaults and the rules of a stand-in, by a clock that the test moves.
// tests/queue/test_stand_in_server.py has the real program.
#include <gtest/gtest.h>

#include "tay/queue/open_engine.hpp"
#include "tests/life/queue/server.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class ProtocolTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t k_lease = 7;
  static constexpr std::int64_t k_lease_ms = 30'000;
  static constexpr std::int64_t k_day_ms = 86'400'000;

  void SetUp() override {
    ASSERT_TRUE(JobStore::open_or_create(files, k_root, queue_options(environment)));
    restart();
  }
  void restart(bool is_stand_in = false, bool crash_counts_as_attempt = false) {
    protocol.reset();
    scheduler.reset();
    engine.reset();
    worker = client = {};
    const auto is_held = [this](std::uint64_t from, std::uint64_t to) {
      return has_local_worker && from <= k_lease && k_lease < to;
    };
    engine.emplace(open_engine(files, k_root, queue_options(environment), is_held).value().engine);
    engine->settle(crash_counts_as_attempt).value();
    ListenOptions options;
    options.is_stand_in = is_stand_in;
    protocol.emplace(*engine, scheduler.emplace(*engine), "s", crash_counts_as_attempt, options);
    client.greeted = client.is_varve = true;
  }
  static Json greeting() {
    return Json::object()
        .set("mode", "worker")
        .set("runtime_id", "varve.tasks")
        .set("max_concurrency", 1)
        .set("store", "s")
        .set("process", "1:a");
  }
  // With a `lease_ms` of 0, the lease is local.
  void connect(std::int64_t lease_ms, Json hello = greeting()) {
    has_local_worker = lease_ms == 0;
    if (!has_local_worker) {
      hello.set("lease", k_lease).set("lease_ms", lease_ms);
    }
    ASSERT_EQ(ask(worker, "hello", hello.set("lease_lock", has_local_worker)).type, "hello_ok");
    if (has_local_worker) {
      ask(worker, "hold_lease", Json::object().set("lease", k_lease));
    }
  }
  void take_jobs() {
    ask(worker, "register_tasks",
        Json::object().set("tasks", Json::array()).set("all_tasks", true));
    ask(worker, "resume", Json::object().set("received", 0));
  }
  void add(std::uint8_t number, std::uint32_t max_attempts, const std::string& queue = "default") {
    JobDefinition definition = work(number, max_attempts);
    definition.queue_key = queue;
    definition.timeout_ms = 1000;
    const Bytes bytes = encode_job_definition(definition).value();
    ASSERT_TRUE(engine->insert(engine->prepare(numbered(number), bytes)));
  }
  // Lets the worker get and acknowledge a job. Returns the members that name the run.
  Json start_run() {
    state_after(0);
    const auto sent = varve::test::QueueServer::messages_in(std::exchange(worker.output, {}));
    MapFields order(sent.at(sent.size() - 1).value);
    Json run = Json::object().set("attempted_at", order.time("attempted_at"));
    for (const char* const name : {"execution_id", "reservation_id", "job_id"}) {
      run.set(name, order.text(name));
    }
    ask(worker, "started", run);
    return run;
  }
  WireMessage ask(JobPeer& peer, std::string_view type, Json fields) {
    std::string request;
    append_frame(request, type, "request", std::move(fields));
    peer.output.clear();
    protocol->handle(peer, std::string_view(request).substr(4)).value();
    engine->writer().commit().value();
    return varve::test::QueueServer::messages_in(std::exchange(peer.output, {})).back();
  }
  static std::string reason_of(const WireMessage& reply) {
    MapFields in(reply.value);
    return reply.type == "error" ? error_from_reply(in).reason : "";
  }
  std::string retry() {
    return reason_of(ask(client, "retry", Json::object().set("job_id", base::to_hex(numbered(1)))));
  }
  JobState state_after(std::int64_t ms) {
    environment.advance_ns(ms * 1'000'000);
    worker.heard_at_ms = engine->attended_ms();
    protocol->dispatch(std::array{&worker});
    engine->writer().commit().value();
    return engine->job(0).state;
  }
  // The number of crashes after which a job with one attempt is discarded; 0 if it never is.
  int crashes_until_discarded() {
    add(1, 1);
    for (int crashes = 1; crashes < 10; ++crashes) {
      connect(0);
      take_jobs();
      start_run();
      has_local_worker = false;
      protocol->disconnect(worker, true);
      worker = {};
      if (state_after(0) == JobState::discarded) {
        return crashes;
      }
      state_after(k_day_ms);
    }
    return 0;
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  bool has_local_worker = false;
  std::optional<JobEngine> engine;
  std::optional<Scheduler> scheduler;
  std::optional<JobProtocol> protocol;
  JobPeer worker;
  JobPeer client;
};

TEST_F(ProtocolTest, TheGreetingServesRelease09AndRefusesEarlierOnes) {
  EXPECT_EQ(reason_of(ask(worker, "hello", greeting())), "old_client");
  const WireMessage reply = ask(worker, "hello", greeting().set("lease_lock", false));
  MapFields in(reply.value);
  EXPECT_EQ(in.integer("protocol"), 1U);
  EXPECT_FALSE(in.boolean("stand_in"));
  for (const char* const key :
       {"serves_tasks", "offers_tasks", "takes_heartbeats", "grants_leases", "supervises"}) {
    EXPECT_TRUE(in.boolean(key)) << key;
  }
  EXPECT_TRUE(in.good());
}

TEST_F(ProtocolTest, AnOrderNamesTheLockAndTheWaitThatAFailureWouldBring) {
  QueuePolicy policy;
  policy.backoff_ms = 5000;
  ASSERT_TRUE(engine->set_policies({{"default", policy}}));
  const Bytes definition = encode_job_definition(work(1)).value();
  NewJob job = engine->prepare(numbered(1), definition);
  job.terms.lock = "account";
  ASSERT_TRUE(engine->insert(job));
  connect(0);
  take_jobs();
  state_after(0);
  const auto sent = varve::test::QueueServer::messages_in(worker.output);
  MapFields order(sent.at(0).value);
  EXPECT_TRUE(order.boolean("lock"));
  EXPECT_EQ(order.integer("backoff_ms"), 5000U);
}

TEST_F(ProtocolTest, QueuesTakeTurns) {
  for (std::uint8_t number = 1; number <= 4; ++number) {
    add(number, 1, number <= 2 ? "a" : "b");
  }
  connect(0);
  take_jobs();
  std::string order;
  for (int i = 0; i < 4; ++i) {
    const Json run = start_run();
    order += run.find("job_id")->as_text()->back();
    ask(worker, "succeeded", run);
  }
  EXPECT_EQ(order, "1324");
}

TEST_F(ProtocolTest, AJobThatKillsItsWorkerIsDiscardedOnceItHasRunWithoutCompany) {
  EXPECT_EQ(crashes_until_discarded(), 3);
}

TEST_F(ProtocolTest, CountingCrashesTakesPrecedenceOverIsolation) {
  restart(false, true);
  EXPECT_EQ(crashes_until_discarded(), 1);
}

TEST_F(ProtocolTest, ARetryIsRefusedUntilTheFunctionThatTimedOutHasEnded) {
  add(1, 1);
  connect(0);
  take_jobs();
  const Json run = start_run();
  ASSERT_EQ(state_after(1000), JobState::discarded);
  EXPECT_EQ(retry(), k_still_running);
  for (const bool dry_run : {true, false}) {
    const WireMessage reply = ask(client, "retry_jobs", Json::object().set("dry_run", dry_run));
    EXPECT_EQ(MapFields(reply.value).integer("retried"), 0U);
    EXPECT_EQ(MapFields(reply.value).integer(k_still_running), 1U);
  }
  restart();
  EXPECT_EQ(retry(), k_still_running);
  connect(0);
  ask(worker, "claim_run", run);
  take_jobs();
  EXPECT_EQ(retry(), k_still_running);
  ask(worker, "succeeded", run);
  EXPECT_EQ(retry(), "");
}

TEST_F(ProtocolTest, AStandInSaysSoAndStoresAResultButStartsNoJob) {
  add(1, 1);
  add(2, 1);
  connect(0);
  take_jobs();
  const Json run = start_run();
  restart(true);
  JobPeer other;
  const WireMessage reply = ask(other, "hello", greeting().set("lease_lock", false));
  EXPECT_TRUE(MapFields(reply.value).boolean("stand_in"));
  connect(0);
  ask(worker, "claim_run", run);
  take_jobs();
  ask(worker, "succeeded", run);
  EXPECT_EQ(state_after(0), JobState::completed);
  EXPECT_EQ(engine->job(1).state, JobState::available);
}

TEST_F(ProtocolTest, NoTimedLeaseRunsOutUnderAStandIn) {
  add(1, 1);
  connect(k_lease_ms);
  take_jobs();
  const Json run = start_run();
  restart(true);
  EXPECT_EQ(state_after(k_day_ms), JobState::executing);
  connect(k_lease_ms);
  ask(worker, "claim_run", run);
  protocol->disconnect(worker, true);
  EXPECT_EQ(state_after(k_day_ms), JobState::executing);
  restart();
  EXPECT_EQ(state_after(k_lease_ms - 1), JobState::executing);
  EXPECT_EQ(state_after(k_lease_probe_interval_ms), JobState::retryable);
}

TEST_F(ProtocolTest, TheServersOwnAbsenceEndsNoLeaseAndFreezesNoWorker) {
  add(1, 1);
  connect(k_lease_ms, greeting().set("heartbeats", true));
  take_jobs();
  start_run();
  for (const bool is_inherited : {false, true}) {
    if (is_inherited) {
      restart();
    }
    engine->notice_absences();
    environment.advance_ns(k_day_ms * 1'000'000);
    protocol->dispatch(std::array{&worker});
    EXPECT_EQ(protocol->statistics().frozen_workers, 0U);
    EXPECT_EQ(engine->job(0).state, JobState::executing);
  }
  for (std::int64_t ms = 1000; ms < k_lease_ms; ms += 1000) {
    ASSERT_EQ(state_after(1000), JobState::executing);
  }
  EXPECT_EQ(state_after(1000), JobState::retryable);
}

TEST_F(ProtocolTest, OnlyARunUnderALocalLeaseCanRelyOnAStandIn) {
  std::uint8_t number = 0;
  for (const std::int64_t lease_ms : {std::int64_t{0}, k_lease_ms}) {
    for (const bool starts_one : {false, true}) {
      restart();
      add(++number, 1);
      connect(lease_ms, greeting().set("starts_stand_in", starts_one));
      take_jobs();
      const Json run = start_run();
      EXPECT_EQ(protocol->statistics().open_runs, 1U);
      EXPECT_EQ(protocol->statistics().runs_with_stand_in, starts_one && lease_ms == 0 ? 1U : 0U);
      ask(worker, "succeeded", run);
    }
  }
}

}  // namespace
}  // namespace varve::tay::test::queues
