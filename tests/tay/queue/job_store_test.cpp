// SPDX-License-Identifier: MIT OR Apache-2.0
// The store to embed: its calls, its refusals, many callers at once, and what a restart finds.
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <future>
#include <set>
#include <thread>

#include "tay/queue/engine/job_engine.hpp"
#include "tests/tay/stores.hpp"
#include "varve/tay.hpp"

namespace varve::tay::test {
namespace {

constexpr std::int64_t k_second_ns = 1'000'000'000;

class JobStoreTest : public ::testing::Test {
 protected:
  void SetUp() override {
    options.environment = &environment;
    options.format_version = 1;
    auto made = JobStore::create(files, k_root, options);
    ASSERT_TRUE(made) << made.error().text();
    store = *std::move(made);
  }
  void reopen() {
    store.reset();
    auto opened = JobStore::open(files, k_root, options);
    ASSERT_TRUE(opened) << opened.error().text();
    store = *std::move(opened);
  }
  static JobId id(std::uint8_t n) { return {std::byte{n}}; }
  static JobDefinition job(std::string args = "{}", std::string queue = "default") {
    JobDefinition out;
    out.worker_key = "mail.send";
    out.queue_key = std::move(queue);
    out.args_json = std::move(args);
    return out;
  }
  JobInfo find(std::uint8_t n) { return store->find(id(n)).value().value(); }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  JobStoreOptions options;
  std::unique_ptr<JobStore> store;
};

TEST_F(JobStoreTest, InsertsOnceAndRefusesAConflict) {
  const std::string args = R"({"b":[1,-2,1.5,null,true],"a":"\u00e9"})";
  const auto first = store->insert(id(1), job(args));
  ASSERT_TRUE(first) << first.error().text();
  EXPECT_FALSE(first->existed);
  EXPECT_EQ(first->job.state, JobState::available);
  EXPECT_EQ(first->job.definition.args_json, "{\"a\":\"\xc3\xa9\",\"b\":[1,-2,1.5,null,true]}");
  const std::uint64_t next = store->next_sequence();
  environment.advance_ns(k_second_ns);
  const auto again = store->insert(id(1), job(args));
  ASSERT_TRUE(again);
  EXPECT_TRUE(again->existed);
  EXPECT_EQ(again->job.inserted_at_ms, first->job.inserted_at_ms);
  EXPECT_EQ(store->insert(id(1), job(R"({"a":1})")).error().reason, "conflict");
  EXPECT_EQ(store->insert({}, job()).error().reason, "job_id");
  for (const std::string& bad :
       {std::string("[]"), std::string("{"), std::string(R"({"a":1e999})")}) {
    EXPECT_EQ(store->insert(id(2), job(bad)).error().reason, "invalid_definition") << bad;
  }
  JobDefinition wrong = job();
  wrong.max_attempts = 0;
  EXPECT_EQ(store->insert(id(2), wrong).error().reason, "invalid_definition");
  wrong = job();
  wrong.worker_key = std::string("a\0b", 3);
  EXPECT_EQ(store->insert(id(2), wrong).error().reason, "invalid_definition");
  EXPECT_EQ(store->next_sequence(), next);  // none of this wrote anything
  reopen();
  EXPECT_TRUE(store->insert(id(1), job(args))->existed);
}

TEST_F(JobStoreTest, RunsALife) {
  ASSERT_TRUE(store->insert(id(1), job()));
  EXPECT_EQ(store->next_ready("other").value(), std::nullopt);
  EXPECT_EQ(store->next_ready("default").value()->id, id(1));
  const auto started = store->start_next("default").value();
  ASSERT_TRUE(started);
  EXPECT_EQ(started->attempt, 1U);
  EXPECT_EQ(store->start_next("default").value(), std::nullopt);
  EXPECT_EQ(store->start(id(1)).error().reason, "invalid_transition");
  EXPECT_EQ(store->finish(id(1), *started->execution + 1, Outcome::success).error().reason,
            "invalid_transition");
  const auto failed =
      store->finish(id(1), *started->execution, Outcome::worker_failure, Failure::threw);
  ASSERT_TRUE(failed) << failed.error().text();
  EXPECT_EQ(failed->state, JobState::retryable);
  EXPECT_EQ(failed->diagnostic, 3);
  const std::uint64_t now = static_cast<std::uint64_t>(environment.now_us()) / 1000;
  EXPECT_GE(*failed->eligible_at_ms, now + 1000);
  EXPECT_LE(*failed->eligible_at_ms, now + 1250);
  EXPECT_EQ(store->next_due_ms().value(), failed->eligible_at_ms);
  EXPECT_EQ(store->start_next("default").value(), std::nullopt);
  environment.advance_ns(2 * k_second_ns);
  const auto second = store->start_next("default").value();
  ASSERT_TRUE(second);
  EXPECT_EQ(second->attempt, 2U);
  const auto done = store->finish(id(1), *second->execution, Outcome::success);
  ASSERT_TRUE(done);
  EXPECT_EQ(done->state, JobState::completed);
  EXPECT_EQ(store->cancel(id(1)).error().reason, "invalid_transition");
  EXPECT_EQ(store->retry(id(1)).error().reason, "invalid_transition");
  EXPECT_EQ(store->cancel(id(9)).error().reason, "unknown_job");
}

TEST_F(JobStoreTest, DiscardsAfterTheLastAttemptAndBeginsAnew) {
  JobDefinition once = job();
  once.max_attempts = 1;
  ASSERT_TRUE(store->insert(id(1), once));
  auto run = store->start(id(1));
  ASSERT_TRUE(run);
  const auto over = store->finish(id(1), *run->execution, Outcome::timeout);
  ASSERT_TRUE(over);
  EXPECT_EQ(over->state, JobState::discarded);
  EXPECT_EQ(over->diagnostic, 5);
  const auto anew = store->retry(id(1));
  ASSERT_TRUE(anew);
  EXPECT_EQ(anew->state, JobState::available);
  EXPECT_EQ(anew->attempt, 0U);
  run = store->start(id(1));
  ASSERT_TRUE(run);
  EXPECT_EQ(store->cancel(id(1))->state, JobState::cancelled);
}

TEST_F(JobStoreTest, ReadyOrderAndTimes) {
  JobDefinition later = job();
  later.scheduled_at_ms = static_cast<std::uint64_t>(environment.now_us()) / 1000 + 5000;
  ASSERT_TRUE(store->insert(id(3), later));
  EXPECT_EQ(find(3).state, JobState::scheduled);
  environment.advance_ns(k_second_ns);
  ASSERT_TRUE(store->insert(id(2), job()));
  ASSERT_TRUE(store->insert(id(1), job()));
  EXPECT_EQ(store->next_ready("default").value()->id, id(2));  // same time, became available first
  EXPECT_EQ(store->start_next("default").value()->id, id(2));
  EXPECT_EQ(store->start_next("default").value()->id, id(1));
  EXPECT_EQ(store->start_next("default").value(), std::nullopt);
  environment.advance_ns(10 * k_second_ns);
  EXPECT_EQ(store->make_due_available().value(), 1U);
  EXPECT_EQ(find(3).state, JobState::available);
  environment.advance_ns(-8 * k_second_ns);  // the clock is set back below eligible_at
  const auto run = store->start_next("default").value();
  ASSERT_TRUE(run);
  EXPECT_EQ(run->attempted_at_ms, later.scheduled_at_ms);
  ASSERT_TRUE(store->finish(id(3), *run->execution, Outcome::success));
  reopen();
  EXPECT_EQ(find(3).state, JobState::completed);
}

TEST_F(JobStoreTest, EndedJobsAreNotCharged) {
  options.budgets.retained_jobs = 1;
  reopen();
  JobDefinition once = job();
  once.max_attempts = 1;
  for (std::uint8_t n = 1; n <= 3; ++n) {
    ASSERT_TRUE(store->insert(id(n), once));
    EXPECT_EQ(store->insert(id(9), once).error().reason, "retained_jobs");
    const JobInfo run = store->start(id(n)).value();
    ASSERT_TRUE(n == 3 ? store->cancel(id(n))
                       : store->finish(id(n), *run.execution,
                                       n == 1 ? Outcome::timeout : Outcome::success));
  }
  reopen();
  ASSERT_TRUE(store->insert(id(4), once));
  EXPECT_EQ(store->retry(id(1)).error().reason, "retained_jobs");  // it would be live again
  ASSERT_TRUE(store->cancel(id(4)));
  EXPECT_EQ(store->retry(id(1)).value().state, JobState::available);
}

TEST_F(JobStoreTest, DiscardsAJobThatKeepsCrashingItsProcess) {
  options.crash_counts_as_attempt = true;
  JobDefinition twice = job();
  twice.max_attempts = 2;
  ASSERT_TRUE(store->insert(id(1), twice));
  for (const JobState state : {JobState::retryable, JobState::discarded}) {
    environment.advance_ns(2 * k_second_ns);
    ASSERT_TRUE(store->start_next("default").value());
    reopen();
    EXPECT_EQ(store->settled(), 1U);
    EXPECT_EQ(find(1).state, state);
    EXPECT_EQ(find(1).diagnostic, static_cast<std::uint8_t>(Failure::died));
  }
}

TEST_F(JobStoreTest, EndsOverdueRunsOnlyWhenAsked) {
  ASSERT_TRUE(store->insert(id(1), job()));
  const JobInfo slow = store->start(id(1)).value();
  environment.advance_ns(100 * k_second_ns);
  EXPECT_TRUE(store->finish(id(1), *slow.execution, Outcome::success));

  options.enforce_timeouts = true;
  reopen();
  ASSERT_TRUE(store->insert(id(2), job()));
  ASSERT_TRUE(store->insert(id(3), job()));
  const JobInfo late = store->start(id(2)).value();
  const JobInfo prompt = store->start(id(3)).value();
  environment.advance_ns(29 * k_second_ns);
  EXPECT_TRUE(store->finish(id(3), *prompt.execution, Outcome::success));
  environment.advance_ns(-3600 * k_second_ns);  // does not postpone the deadline
  ASSERT_TRUE(store->make_due_available());
  EXPECT_EQ(find(2).state, JobState::executing);
  environment.advance_ns(k_second_ns);
  EXPECT_EQ(store->finish(id(2), *late.execution, Outcome::success).error().reason,
            "invalid_transition");
  reopen();
  EXPECT_EQ(find(2).state, JobState::retryable);
  EXPECT_EQ(find(2).diagnostic, 5);
  EXPECT_EQ(find(2).next_attempt, 2U);
  EXPECT_EQ(find(3).state, JobState::completed);
}

TEST_F(JobStoreTest, WaitingWorkersWakeForAJobAStopAndAFailure) {
  constexpr auto k_forever = std::chrono::milliseconds::max();
  EXPECT_EQ(store->wait_next("default", std::chrono::milliseconds(1)).value(), std::nullopt);
  const auto wait = [&](const char* queue, const std::stop_token& stop) {
    return std::async(std::launch::async,
                      [=, this] { return store->wait_next(queue, k_forever, stop); });
  };
  std::stop_source source;
  auto worker = wait("default", {});
  auto stopped = wait("idle", source.get_token());
  auto failed = wait("idle", {});
  EXPECT_TRUE(store->insert(id(1), job()));
  EXPECT_EQ(worker.get().value().value().state, JobState::executing);
  source.request_stop();
  EXPECT_EQ(stopped.get().value(), std::nullopt);

  JobDefinition later = job();
  later.scheduled_at_ms = static_cast<std::uint64_t>(environment.now_us()) / 1000 + 5;
  worker = wait("default", {});
  EXPECT_TRUE(store->insert(id(2), later));
  environment.advance_ns(k_second_ns);  // no call announces this
  EXPECT_EQ(worker.get().value().value().id, id(2));

  files.set_fault(io::Fault{0, io::FaultKind::io_error, false, mask_of(io::CallKind::sync)});
  EXPECT_FALSE(store->insert(id(3), job()));
  EXPECT_FALSE(failed.get());
}

TEST_F(JobStoreTest, WritesNothingWhenSpaceCannotBeReserved) {
  ASSERT_TRUE(store->insert(id(1), job()));
  const Bytes before = files.get(segment_path(1)).value();
  const io::Fault full{0, io::FaultKind::short_write, true,
                       mask_of(io::CallKind::allocate) | mask_of(io::CallKind::write)};
  for (const bool sealing : {false, true}) {
    reopen();
    files.set_fault(full);
    const Error error = sealing ? store->seal().error() : store->insert(id(2), job()).error();
    EXPECT_EQ(error.system_errno, ENOSPC);
    files.set_fault(std::nullopt);
    EXPECT_EQ(files.get(segment_path(1)).value(), before);
  }
  reopen();
  EXPECT_TRUE(store->insert(id(2), job()));
}

TEST_F(JobStoreTest, ReservesSpaceForManyCommitsAtOnce) {
  files.set_trace(true);
  for (std::uint8_t n = 1; n <= 50; ++n) {
    ASSERT_TRUE(store->insert(id(n), job()));
  }
  const auto calls = std::ranges::count(files.trace(), io::CallKind::allocate, &io::Call::kind);
  EXPECT_GE(calls, 1);
  EXPECT_LE(calls, 15);  // each job also claims the space of its run
}

TEST_F(JobStoreTest, ACommitWithoutASyncMakesTwelveCallsWhateverItsSize) {
  options.format_version = 2;
  options.durability = Durability::write;
  store = JobStore::create(files, "/data/second", options).value();
  for (const std::size_t count : {1U, 200U}) {
    std::vector<JobStore::Submission> jobs;
    while (jobs.size() < count) {
      jobs.push_back({store->new_id(), job()});
    }
    files.set_trace(true);
    ASSERT_TRUE(store->insert_all(jobs).value().back());
    std::string calls;
    for (const io::Call& call : files.trace()) {
      calls += call.kind == io::CallKind::allocate   ? ""
               : call.kind == io::CallKind::identity ? "s"
               : call.kind == io::CallKind::write    ? "W"
               : call.kind == io::CallKind::read     ? "R"
                                                     : "?";
    }
    EXPECT_EQ(calls, "sssssWRsssss") << count;
  }
}

// A file that is replaced before a commit, or during its write, is never acknowledged.
TEST_F(JobStoreTest, NoticesAReplacedFileWithAndWithoutASync) {
  options.format_version = 2;
  int stores = 0;
  for (const Durability durability : {Durability::sync, Durability::write}) {
    for (const std::string_view name : {".tay-owner.lock", "CURRENT", "01.tay"}) {
      for (const bool during : {false, true}) {
        SCOPED_TRACE(++stores);
        const std::string root = "/data/" + std::to_string(stores);
        options.durability = durability;
        store = JobStore::create(files, root, options).value();
        const std::vector<std::string> paths = files.paths(root);
        const auto found = std::ranges::find_if(
            paths, [&](const std::string& path) { return path.ends_with(name); });
        ASSERT_NE(found, paths.end());
        const std::string path = found->starts_with('/') ? *found : root + '/' + *found;
        const auto replace = [&] {
          const Bytes bytes = files.get(path).value();
          ASSERT_TRUE(files.erase(path) && files.put(path, bytes));
        };
        if (!during) {
          replace();
        }
        bool wrote = false;
        files.set_hook([&](const io::Call& call) {
          if (call.kind == io::CallKind::write && !std::exchange(wrote, true) && during) {
            replace();
          }
        });
        const auto inserted = store->insert(id(1), job());
        files.set_hook(nullptr);
        ASSERT_FALSE(inserted);
        EXPECT_EQ(inserted.error().reason, "owner_lost");
        EXPECT_EQ(wrote, during);
      }
    }
  }
}

// An insertion is judged without its event, so the limits must be exactly those of a replay.
TEST_F(JobStoreTest, AcceptsAJobThatJustFitsTheLimitsOfItsEvent) {
  const Bytes definition = encode_job_definition(job()).value();
  Event event;
  event.job_id = id(1);
  event.due_at = 0;
  event.definition = decode_definition(definition).value();
  Bytes payload;
  encode_event(event, payload);
  ValueUse use;
  ASSERT_FALSE(check_value(payload, k_no_budget, &use));
  const auto refusal = [&](const EventBudget& budget, std::size_t payload_bytes) {
    options.budgets.event = budget;
    options.insertion.payload_bytes = static_cast<std::uint32_t>(payload_bytes);
    reopen();
    const auto inserted = store->insert(id(1), job());
    return inserted ? "" : inserted.error().reason;
  };
  EXPECT_EQ(refusal({use.depth - 1, use.nodes, use.bytes}, payload.size()), "depth");
  EXPECT_EQ(refusal({use.depth, use.nodes - 1, use.bytes}, payload.size()), "output_nodes");
  EXPECT_EQ(refusal({use.depth, use.nodes, use.bytes - 1}, payload.size()), "binary_bytes");
  EXPECT_EQ(refusal({use.depth, use.nodes, use.bytes}, payload.size() - 1), "payload_bytes");
  EXPECT_EQ(refusal({use.depth, use.nodes, use.bytes}, payload.size()), "");
  reopen();
}

TEST_F(JobStoreTest, NoIdIsRepeatedEvenInAForkedChild) {
  options.environment = nullptr;
  reopen();
  std::set<JobId> ids = {store->new_id()};
  std::array<int, 2> channel{};
  ASSERT_EQ(::pipe(channel.data()), 0);
  const pid_t child = ::fork();
  JobId drawn = store->new_id();
  if (child == 0) {
    ::_exit(::write(channel[1], drawn.data(), drawn.size()) < 0 ? 1 : 0);
  }
  ids.insert(drawn);
  ::close(channel[1]);
  EXPECT_EQ(::read(channel[0], drawn.data(), drawn.size()), std::ssize(drawn));
  ::close(channel[0]);
  ::waitpid(child, nullptr, 0);
  ids.insert(drawn);
  for (int i = 0; i < 200; ++i) {
    ids.insert(store->new_id());
  }
  EXPECT_EQ(ids.size(), 203U);
}

TEST_F(JobStoreTest, SettlesWhatItFindsExecuting) {
  ASSERT_TRUE(store->insert(id(1), job()));
  ASSERT_TRUE(store->insert(id(2), job()));
  const auto run = store->start(id(1));
  ASSERT_TRUE(run);
  reopen();
  EXPECT_EQ(store->settled(), 1U);
  EXPECT_EQ(find(1).state, JobState::retryable);
  EXPECT_EQ(find(1).next_attempt, 1U);
  EXPECT_EQ(find(1).diagnostic, 7);
  EXPECT_EQ(find(2).state, JobState::available);
  EXPECT_EQ(store->finish(id(1), *run->execution, Outcome::success).error().reason,
            "invalid_transition");
  reopen();
  EXPECT_EQ(store->settled(), 0U);
}

TEST_F(JobStoreTest, KeepsToItsBudgets) {
  options.budgets.retained_jobs = 2;
  options.insertion.args_bytes = 100;
  options.insertion.depth = 5;
  reopen();
  EXPECT_EQ(store->insert(id(1), job("{\"a\":\"" + std::string(100, 'x') + "\"}")).error().reason,
            "args_bytes");
  EXPECT_EQ(store->insert(id(1), job(R"({"a":[[1]]})")).error().reason, "depth");
  ASSERT_TRUE(store->insert(id(1), job(R"({"a":[1]})")));
  ASSERT_TRUE(store->insert(id(2), job()));
  const auto third = store->insert(id(3), job());
  EXPECT_EQ(third.error().code, ErrorCode::limit);
  EXPECT_EQ(third.error().reason, "retained_jobs");
  options.budgets = {};
  options.budgets.retained_bytes = 9000;
  reopen();
  EXPECT_EQ(store->insert(id(3), job()).error().reason, "retained_bytes");
  options.budgets = {};
  options.budgets.retained_nodes = 250;
  reopen();
  EXPECT_EQ(store->insert(id(3), job()).error().reason, "retained_nodes");
  options.budgets = {};
  options.insertion.history_bytes = 2000;
  reopen();
  EXPECT_TRUE(store->insert(id(3), job()));
  ASSERT_TRUE(store->start(id(3)));  // reserves room for its end
  EXPECT_EQ(store->insert(id(4), job()).error().reason, "history_bytes");
  options.insertion = {};
  options.insertion.history_segments = 0;
  reopen();
  EXPECT_EQ(store->insert(id(4), job()).error().reason, "history_segments");
}

TEST_F(JobStoreTest, ManyCallersShareTheirSyncs) {
  constexpr int k_callers = 8;
  constexpr int k_jobs = 50;
  files.set_trace(true);
  std::vector<std::jthread> callers;
  std::atomic<int> failures = 0;
  for (int caller = 0; caller < k_callers; ++caller) {
    callers.emplace_back([&, caller] {
      for (int i = 0; i < k_jobs; ++i) {
        JobId name{};
        name[0] = std::byte(caller + 1);
        name[1] = std::byte(i + 1);
        const auto inserted = store->insert(name, job());
        const auto run = inserted ? store->start(name) : Result<JobInfo>(JobInfo{});
        const auto done =
            run && run->execution ? store->finish(name, *run->execution, Outcome::success) : run;
        failures += done && done->state == JobState::completed ? 0 : 1;
      }
    });
  }
  callers.clear();
  EXPECT_EQ(failures, 0);
  std::uint64_t writes = 0;
  std::uint64_t syncs = 0;
  for (const io::Call& call : files.trace()) {
    writes += call.kind == io::CallKind::write && !call.path.ends_with(".varve-end") ? 1 : 0;
    syncs += call.kind == io::CallKind::sync ? 1 : 0;
  }
  EXPECT_EQ(writes, syncs);
  EXPECT_LE(writes, 3U * k_callers * k_jobs);
  EXPECT_EQ(store->next_sequence(), 3U * k_callers * k_jobs + 1);
  reopen();
  EXPECT_EQ(store->states().value()[static_cast<std::size_t>(JobState::completed)],
            static_cast<std::uint64_t>(k_callers * k_jobs));
}

// Two workers never get the same job.
TEST_F(JobStoreTest, AJobIsStartedOnce) {
  for (std::uint8_t n = 1; n <= 100; ++n) {
    ASSERT_TRUE(store->insert(id(n), job()));
  }
  std::mutex mutex;
  std::set<JobId> started;
  std::vector<std::jthread> workers;
  for (int worker = 0; worker < 4; ++worker) {
    workers.emplace_back([&] {
      for (;;) {
        const auto next = store->start_next("default");
        if (!next || !*next) {
          return;
        }
        const std::lock_guard lock(mutex);
        EXPECT_TRUE(started.insert((*next)->id).second);
      }
    });
  }
  workers.clear();
  EXPECT_EQ(started.size(), 100U);
}

TEST_F(JobStoreTest, IsPoisonedByAFailedSync) {
  ASSERT_TRUE(store->insert(id(1), job()));
  files.set_fault(io::Fault{0, io::FaultKind::io_error, false, mask_of(io::CallKind::sync)});
  const auto lost = store->insert(id(2), job());
  ASSERT_FALSE(lost);
  EXPECT_NE(lost.error().message.find("unknown"), std::string::npos);
  files.set_fault(std::nullopt);
  EXPECT_TRUE(store->poisoned());
  EXPECT_EQ(store->insert(id(3), job()).error().code, ErrorCode::poisoned);
  EXPECT_EQ(store->find(id(1)).error().code, ErrorCode::poisoned);
  EXPECT_EQ(store->jobs().error().code, ErrorCode::poisoned);
  EXPECT_EQ(store->seal().error().code, ErrorCode::poisoned);
  reopen();
  EXPECT_TRUE(store->find(id(1)).value());
  EXPECT_FALSE(store->find(id(3)).value());
}

TEST_F(JobStoreTest, RefusesEachJobOfABatchAfterAFailedSeal) {
  ASSERT_TRUE(store->insert(id(1), job()));
  files.set_fault(io::Fault{0, io::FaultKind::io_error, false, mask_of(io::CallKind::sync)});
  ASSERT_FALSE(store->seal());
  files.set_fault(std::nullopt);
  const std::vector<JobStore::Submission> jobs{{id(2), job()}, {id(3), job()}};
  const auto inserted = store->insert_all(jobs).value();
  ASSERT_EQ(inserted.size(), jobs.size());
  for (const auto& one : inserted) {
    ASSERT_FALSE(one);
    EXPECT_EQ(one.error().code, ErrorCode::poisoned);
  }
  const std::vector<JobStore::Submission> invalid{{id(2), job("{")}};
  EXPECT_EQ(store->insert_all(invalid).value().front().error().reason, "invalid_definition");
}

TEST_F(JobStoreTest, SalvagesATornTailUnlessThatIsRefused) {
  ASSERT_TRUE(store->insert(id(1), job()));
  ASSERT_TRUE(store->insert(id(2), job()));
  store.reset();
  ASSERT_TRUE(files.set_size(segment_path(1), files.get(segment_path(1)).value().size() - 5));
  const Bytes torn = files.get(segment_path(1)).value();
  ASSERT_TRUE(files.erase(std::string(k_root) + "/.varve-end"));
  JobStoreOptions strict = options;
  strict.salvage_torn_tail = false;
  EXPECT_EQ(JobStore::open(files, k_root, strict).error().code, ErrorCode::torn);
  reopen();
  EXPECT_EQ(store->original_path(), std::string(k_root) + ".before-salvage-20240101T000000Z");
  EXPECT_EQ(files.get(store->original_path() + "/segments/" + segment_name(1)).value(), torn);
  EXPECT_EQ(store->jobs().value().size(), 1U);
  EXPECT_FALSE(store->insert(id(2), job()).value().existed);
  reopen();
  EXPECT_EQ(store->original_path(), "");
}

TEST_F(JobStoreTest, DoesNotSalvageAStoreWithOtherFaults) {
  ASSERT_TRUE(store->insert(id(1), job()));
  store.reset();
  const Bytes whole = files.get(segment_path(1)).value();
  const auto refusal_of_empty_record = [&](std::uint8_t type) {
    Bytes bytes = whole;
    EXPECT_FALSE(encode_record(type, 1, 2, {}, bytes));
    bytes.push_back(std::byte{'T'});
    EXPECT_TRUE(files.put(segment_path(1), bytes));
    const std::uint64_t before = files.hash();
    const ErrorCode code = JobStore::open(files, k_root, options).error().code;
    EXPECT_EQ(files.hash(), before);
    return code;
  };
  EXPECT_EQ(refusal_of_empty_record(1), ErrorCode::damaged);
  EXPECT_EQ(refusal_of_empty_record(99), ErrorCode::unsupported) << "a later release's type";
}

TEST_F(JobStoreTest, HasOneOwner) {
  const auto second = JobStore::open(files, k_root, options);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::locked);
  EXPECT_EQ(JobStore::create(files, k_root, options).error().system_errno, EEXIST);
  options.rotation_bytes = 1000;
  EXPECT_EQ(JobStore::open(files, k_root, options).error().reason, "rotation_bytes");
}

TEST_F(JobStoreTest, SealsAndGoesOn) {
  EXPECT_EQ(store->seal().error().reason, "empty_segment");
  ASSERT_TRUE(store->insert(id(1), job()));
  EXPECT_EQ(store->seal().value(), 1U);
  ASSERT_TRUE(store->insert(id(2), job()));
  reopen();
  EXPECT_EQ(store->jobs().value().size(), 2U);
  EXPECT_EQ(files.get(segment_path(2)).value().size() > k_header_bytes, true);
}

}  // namespace
}  // namespace varve::tay::test
