// SPDX-License-Identifier: MIT OR Apache-2.0
// A JobStore whose backlog is on disk, and which works while it is compacted.
#include <gmock/gmock.h>

#include <atomic>
#include <random>
#include <thread>

#include "base/interrupt.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/queue/engine/compactor.hpp"
#include "tay/queue/files/error_log.hpp"
#include "tay/read/examine.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

// Calls `step` at each interruption point of the compaction; it does not hold the lock there.
Result<Compaction> compact_during(JobStore& store, const std::function<void()>& step) {
  const base::InterruptScope scope([&step] {
    const base::Interruptible never(false);
    step();
    return false;
  });
  return store.compact();
}

std::string everything_in(const JobStore& store) {
  std::string out;
  const std::vector<JobInfo> jobs = store.jobs().value();
  for (const JobInfo& job : jobs) {
    out += base::to_hex(job.id) + std::string(to_text(job.state)) + std::to_string(job.revision) +
           job.definition.queue_key + job.definition.args_json + store.result(job.id).value_or("") +
           '\n';
  }
  const std::vector<ScheduleInfo> schedules = store.schedules().value();
  for (const ScheduleInfo& one : schedules) {
    out += one.id + std::to_string(one.revision) + ' ' + std::to_string(one.next_at_ms) + '\n';
  }
  return out;
}

ScheduleDefinition every_minutes(std::uint64_t minutes) {
  ScheduleDefinition out;
  out.job = work(0);
  out.every_ms = minutes * 60'000;
  return out;
}

std::size_t epochs_in(io::FileSystem& files) {
  return files.open_directory(std::string(k_root) + "/epochs").value()->list().value().size();
}

class LiveCompaction : public ::testing::Test {
 protected:
  LiveCompaction() {
    options.retention = std::chrono::minutes(1);
    options.compact_after_bytes = 0;
    open();
  }
  void open() {
    store.reset();
    store = JobStore::open_or_create(files, k_root, options).value();
  }
  // Compacts the closed store, and calls `between` before each step that takes the lock.
  CompactionReport compact_with(const std::function<void(JobEngine&)>& between) {
    LogWriterOptions writing;
    writing.environment = &environment;
    Candidate candidate = recovered(files, k_root, writing, Replayed::jobs).value();
    JobEngine engine = activated_engine(candidate, writing).value();
    const LendEngine lend = [&](const auto& step) {
      between(engine);
      step(engine);
    };
    return compact_shared_jobs(lend, {}).value();
  }
  // Some of these calls are refused, which is part of the test.
  void change_something(std::mt19937& random) {
    const auto number = static_cast<std::uint8_t>(1 + random() % 60);
    const std::string name = "name" + std::to_string(number % 5);
    environment.advance_ns(k_minute_ns / 30);
    const auto choice = random() % 40;
    if (choice < 14) {
      JobDefinition job = work(number, 1);
      job.queue_key = name;
      std::ignore = store->insert(numbered(number), job);
    } else if (choice < 27) {
      std::optional<std::pair<std::uint64_t, JobId>> first;
      const std::vector<JobInfo> jobs = store->jobs().value();
      for (const JobInfo& job : jobs) {
        if (job.available_order && job.definition.queue_key == name &&
            (!first || *job.available_order < first->first)) {
          first = {*job.available_order, job.id};
        }
      }
      const auto run = store->start_next(name).value();
      ASSERT_EQ(run ? run->id : JobId(), first ? first->second : JobId());
      if (run) {
        ASSERT_TRUE(choice % 3 != 0
                        ? store->complete(run->id, *run->execution, run->definition.args_json)
                        : store->finish(run->id, *run->execution, Outcome::timeout));
      }
    } else if (choice < 35) {
      std::ignore = choice < 33 ? store->retry(numbered(number)) : store->cancel(numbered(number));
    } else if (choice < 38) {
      ScheduleDefinition rule = every_minutes(1 + choice % 2);
      rule.start_at_ms = number * 1000U;
      ASSERT_TRUE(store->schedule(name, rule));
    } else if (choice == 38) {
      std::ignore = store->cancel_schedule(name);
    } else {
      std::ignore = store->seal();
    }
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment);
  std::unique_ptr<JobStore> store;
};

TEST_F(LiveCompaction, MemoryAndTheNewEpochAgreeAfterRandomWork) {
  std::mt19937 random(1);
  std::uint64_t expired = 0;
  int during = 0;
  for (int round = 0; round < (varve::test::small_run() ? 8 : 24); ++round) {
    for (int i = 0; i < 25; ++i) {
      change_something(random);
    }
    const auto done = compact_during(*store, [&] {
      ++during;
      change_something(random);
    });
    ASSERT_TRUE(done) << done.error().text();
    expired += done->expired_jobs;
    io::SimulatedFileSystem copy(files.image(), {});
    const auto replayed = JobStore::open(copy, k_root, options);
    ASSERT_TRUE(replayed) << replayed.error().text();
    ASSERT_EQ(everything_in(**replayed), everything_in(*store)) << round;
  }
  EXPECT_GT(during, 100);
  EXPECT_GT(expired, 20U);
  EXPECT_EQ(epochs_in(files), 1U);
}

TEST_F(LiveCompaction, AJobThatIsBeingRemovedCannotBeRetried) {
  add_every_state(*store);
  environment.advance_ns(k_minute_ns);
  std::string reason;
  ASSERT_TRUE(compact_during(*store, [&] { reason = store->retry(numbered(2)).error().reason; }));
  EXPECT_EQ(reason, "unknown_job");
}

TEST_F(LiveCompaction, AnEpochThatCannotBeRemovedIsReportedAndKeepsNoOther) {
  add_every_state(*store);
  store.reset();
  const std::string stuck =
      "epochs/" + std::string(k_candidate_prefix) + std::string(32, '1') + ".tmp";
  ASSERT_TRUE(files.put(std::string(k_root) + '/' + stuck + "/notes.txt", Bytes(1)));
  WriteRequest request;
  request.environment = &environment;
  auto report = compact_store(files, k_root, request);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_THAT(report->detail.text(), testing::HasSubstr(stuck + " could not be removed"));
  EXPECT_EQ(report->actions.size(), 3U);
  EXPECT_EQ(epochs_in(files), 2U);

  const std::string segments = take_snapshot(files, k_root, k_no_limit).value().segments_prefix;
  const CompactionReport done = compact_with([&](JobEngine&) {
    std::ignore = files.put(std::string(k_root) + '/' + segments + "notes.txt", Bytes(1));
  });
  EXPECT_THAT(done.removed, testing::IsEmpty());
  EXPECT_EQ(done.left.size(), 2U);
}

TEST_F(LiveCompaction, KeepsResultsAndAChangeBetweenAnyTwoSteps) {
  for (std::uint8_t number = 1; number <= 40; ++number) {
    ASSERT_TRUE(store->insert(numbered(number), work(number)));
  }
  const JobInfo run = store->start(numbered(40)).value();
  ASSERT_TRUE(store->complete(run.id, *run.execution, "[7]"));
  store.reset();
  std::uint8_t cancelled = 0;
  compact_with([&](JobEngine& engine) {
    EXPECT_TRUE(engine.cancel(engine.require(numbered(++cancelled)).value()) &&
                engine.writer().commit());
  });
  open();
  EXPECT_GT(cancelled, 5);
  EXPECT_EQ(store->states().value()[static_cast<std::size_t>(JobState::cancelled)], cancelled);
  EXPECT_EQ(store->result(run.id), "[7]");
}

TEST_F(LiveCompaction, ALackOfMemoryOnlyPutsAnAutomaticCompactionOff) {
  add_every_state(*store);
  options.compact_after_bytes = 1000;
  open();
  files.set_hook([](const io::Call& call) {
    if (call.kind == io::CallKind::write && call.path.contains(k_candidate_prefix)) {
      throw std::bad_alloc();
    }
  });
  ASSERT_TRUE(store->cancel(numbered(8)));
  files.set_hook(nullptr);
  EXPECT_EQ(store->compaction_error().value().system_errno, ENOMEM);
  EXPECT_EQ(store->statistics().value().failed_compactions, 1U);
  EXPECT_EQ(epochs_in(files), 1U);
  EXPECT_TRUE(store->insert(numbered(9), work(9)) && store->compact());
  EXPECT_THROW(std::ignore = compact_during(*store, [] { throw std::bad_alloc(); }),
               std::bad_alloc);
  EXPECT_TRUE(store->poisoned());
}

TEST_F(LiveCompaction, ArgumentsThatRotAreNeitherRunNorCopied) {
  ASSERT_TRUE(store->insert(numbered(1), work(0x41414141)) && store->insert(numbered(2), work(2)));
  const std::string path = std::string(k_root) + '/' +
                           take_snapshot(files, k_root, k_no_limit).value().segments_prefix +
                           segment_name(1);
  const std::size_t at = base::as_text(files.get(path).value()).find("AAAA");
  ASSERT_TRUE(files.open_file(path, io::OpenMode::read_write)
                  .value()
                  ->write_at(base::as_bytes(std::string_view("B")), at));
  EXPECT_EQ(store->compact().error().reason, "damaged_value");
  EXPECT_EQ(store->start_next("default").error().reason, "damaged_value");
  EXPECT_EQ(store->start_next("default").value().value().id, numbered(2));
}

TEST_F(LiveCompaction, ARotationDoesNotReadTheRecordsOfEarlierSegments) {
  JobDefinition large = work(0);
  large.args_json = R"({"text":")" + std::string(250'000, 'x') + "\"}";
  for (const int jobs : {2, 8}) {
    for (int i = 0; i < jobs; ++i) {
      ASSERT_TRUE(store->insert(store->new_id(), large));
    }
    ASSERT_TRUE(store->seal());
  }
  ASSERT_TRUE(store->insert(numbered(1), work(1)));
  files.set_trace(true);
  ASSERT_TRUE(store->seal());
  const auto reads = [this](std::uint64_t segment) {
    return std::ranges::count_if(files.trace(), [segment](const io::Call& call) {
      return call.kind == io::CallKind::read && call.path.ends_with(segment_name(segment));
    });
  };
  EXPECT_GT(reads(1), 0);
  EXPECT_EQ(reads(1), reads(2));
}

TEST_F(LiveCompaction, ErrorsOutliveDamageToTheirFileAndExpireWithTheirJobs) {
  add_every_state(*store);
  Job job;
  job.inserted_at = store->find(numbered(2)).value().value().inserted_at_ms;
  store.reset();
  const std::string path = std::string(k_root) + "/.varve-errors";
  const auto root = files.open_directory(k_root).value();
  for (const auto& [number, text] : {std::pair(2, "expires"), {4, "replaced"}, {4, "kept"}}) {
    job.id = numbered(static_cast<std::uint8_t>(number));
    ASSERT_TRUE(ErrorLog(*root).put(job, {text, "traceback", 1, 2}));
    Bytes bytes = files.get(path).value();
    const Bytes torn(bytes.begin(), bytes.begin() + 30);
    bytes.insert(bytes.end(), torn.begin(), torn.end());
    ASSERT_TRUE(files.erase(path) && files.put(path, bytes));
  }
  open();
  EXPECT_THAT(store->result(numbered(2)).error().message, testing::EndsWith(": expires"));
  environment.advance_ns(k_minute_ns);
  ASSERT_TRUE(store->compact() && store->insert(numbered(2), work(2)));
  for (int round = 0; round < 2; ++round, open()) {
    EXPECT_EQ(store->last_error(numbered(4)).value().value().message, "kept");
    EXPECT_FALSE(store->last_error(numbered(2)).value());
  }
  const std::string left(base::as_text(files.get(path).value()));
  EXPECT_FALSE(left.contains("expires") || left.contains("replaced"));
}

// Each step is acknowledged by its job's number. The last follows the compaction.
struct WorkDuringCompaction {
  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    io::FixedEnvironment environment(1'704'067'200'000'000'000 + 2 * k_minute_ns, 0, 2);
    const auto store = JobStore::open(files, k_root, queue_options(environment));
    if (!store) {
      return;
    }
    std::uint8_t next = 4;
    const auto add = [&] {
      if ((*store)->insert(numbered(next), work(next))) {
        promises.acknowledge(next++);
      }
    };
    int steps = 0;
    const auto done = compact_during(**store, [&] {
      if (steps++ == 0) {
        std::ignore = (*store)->cancel(numbered(3));
        std::ignore = (*store)->cancel_schedule("s");
        add();
      }
    });
    EXPECT_TRUE(!done || steps != 0);
    add();
  }
  static std::size_t jobs_without_current(io::SimulatedFileSystem& files) {
    io::SimulatedFileSystem copy(files.image(), {});
    EXPECT_TRUE(copy.open_directory(k_root).value()->remove_file(k_current_name));
    const Snapshot snapshot = take_snapshot(copy, k_root, k_no_limit).value();
    return examine(snapshot, {}).value().jobs.size();
  }
  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    const Snapshot snapshot = take_snapshot(files, k_root, k_no_limit).value();
    const Examination found = examine(snapshot, {}).value();
    for (std::uint8_t number = 2; number <= std::max<std::uint64_t>(claim.owed(), 3); ++number) {
      if (found.jobs.find(numbered(number)) == nullptr) {
        return "job " + std::to_string(number) + " is missing";
      }
    }
    if (jobs_without_current(files) < found.jobs.size()) {
      return "without CURRENT, the jobs are not found";
    }
    if (found.first) {  // an interrupted append may tear the tail, and nothing else
      const bool in_tail = found.first->file.ends_with(snapshot.segments.back().name) &&
                           found.first->kind != RefusalKind::consumer_rejected;
      return in_tail && (found.verdict() == Verdict::torn || claim.power_cut)
                 ? ""
                 : "refused: " + found.first->word;
    }
    io::FixedEnvironment environment(1'704'067'200'000'000'000 + 3 * k_minute_ns, 0, 3);
    const auto store = JobStore::open(files, k_root, queue_options(environment)).value();
    return store->insert(numbered(9), work(9)) && store->compact() && epochs_in(files) == 1
               ? ""
               : "the next compaction does not clean up";
  }
};

TEST_F(LiveCompaction, SurvivesEveryCrashAndEveryFailingCall) {
  for (std::uint8_t number = 1; number <= 3; ++number) {
    ASSERT_TRUE(store->insert(numbered(number), work(number)));
  }
  ASSERT_TRUE(store->cancel(numbered(1)) && store->schedule("s", every_minutes(60)));
  store.reset();
  files.settle();
  const WorkDuringCompaction run;
  io::CrashOptions crashes;
  crashes.max_candidates = varve::test::scaled(64);
  const auto crashed =
      varve::test::every_crash(files.image(), run, WorkDuringCompaction::check, crashes);
  EXPECT_EQ(crashed.problems, 0U) << crashed.first_problem;
  EXPECT_GT(crashed.report.states, 30U);
  varve::test::CallOptions calls;
  calls.crash_candidates = 1;
  calls.stride = varve::test::small_run() ? 7 : 1;
  calls.kinds = {io::FaultKind::io_error};
  const auto failed =
      varve::test::every_call(files.image(), run, WorkDuringCompaction::check, calls);
  EXPECT_EQ(failed.problems, 0U) << failed.first_problem;
  EXPECT_GT(failed.calls, 30U);
  EXPECT_TRUE(varve::test::publish_row("tay: compaction while jobs run", "compact", crashed));
  EXPECT_TRUE(varve::test::publish_row("tay: compaction while jobs run", "compact", failed));
}

// Another thread of the host may take the last descriptor before any one of these calls.
TEST_F(LiveCompaction, AFileThatCannotBeOpenedLeavesTheStoreUsable) {
  ASSERT_TRUE(store->insert(numbered(1), work(1)));
  const std::string before = everything_in(*store);
  std::uint64_t call = 0;
  for (bool has_failed = true; has_failed; ++call) {
    SCOPED_TRACE(call);
    files.set_fault(io::Fault{.call = call, .calls = io::mask_of(io::CallKind::open)});
    std::ignore = store->compact();
    has_failed = files.faults_met() != 0;
    files.set_fault(std::nullopt);
    ASSERT_FALSE(store->poisoned());
    ASSERT_EQ(everything_in(*store), before);
    ASSERT_TRUE(store->compact());
    ASSERT_EQ(epochs_in(files), 1U);
  }
  EXPECT_GT(call, 10U);
  ASSERT_TRUE(store->insert(numbered(2), work(2)));
  open();
  EXPECT_EQ(store->jobs().value().size(), 2U);
}

TEST(LiveCompactionOnDisk, ThreadsRunEveryJobOnceDuringBackgroundCompactions) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "jobs";
  JobStoreOptions options;
  options.format_version = 2;
  options.durability = Durability::write;
  options.compact_after_bytes = 3 << 20;
  auto store = JobStore::create(io::posix_file_system(), path, options).value();
  std::atomic<std::uint64_t> completed = 0;
  const auto run_jobs = [&] {
    JobDefinition job = work(0);
    for (int i = 0; i < 100; ++i) {
      const JobId id = store->new_id();
      job.args_json = "{\"" + base::to_hex(id) + "\":\"" + std::string(30'000, 'x') + "\"}";
      ASSERT_TRUE(store->insert(id, job));
      const JobInfo run = store->start_next("default").value().value();
      ASSERT_TRUE(store->complete(run.id, *run.execution, run.definition.args_json.substr(1, 34)));
      ++completed;
    }
  };
  {
    const std::array threads = {std::jthread(run_jobs), std::jthread(run_jobs),
                                std::jthread(run_jobs)};
  }
  ASSERT_TRUE(store->compact());
  EXPECT_GE(store->statistics().value().compactions, 2U);
  EXPECT_EQ(store->statistics().value().failed_compactions, 0U);
  store.reset();
  store = JobStore::open(io::posix_file_system(), path, options).value();
  const std::vector<JobInfo> jobs = store->jobs().value();
  EXPECT_EQ(jobs.size(), completed);
  for (const JobInfo& job : jobs) {
    ASSERT_EQ(store->result(job.id), '"' + base::to_hex(job.id) + '"');
  }
}

}  // namespace
}  // namespace varve::tay::test::queues
