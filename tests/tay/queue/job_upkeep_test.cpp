// SPDX-License-Identifier: MIT OR Apache-2.0
// A JobStore's results, schedules, retention and budgets.
#include <gmock/gmock.h>

#include <set>
#include <thread>

#include "base/interrupt.hpp"
#include "tests/small_disk.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace fs = std::filesystem;
namespace {

constexpr std::int64_t k_day_ns = 1440 * k_minute_ns;

ScheduleDefinition each_minute(Overlap overlap = Overlap::allow,
                               CatchUp catch_up = CatchUp::latest) {
  ScheduleDefinition out;
  out.job = work(0);
  out.every_ms = 60'000;
  out.overlap = overlap;
  out.catch_up = catch_up;
  return out;
}

class Upkeep : public ::testing::Test {
 protected:
  void open() {
    store.reset();
    store = JobStore::open_or_create(files, k_root, options).value();
  }
  // The number of jobs after that time has passed.
  std::size_t jobs_after(std::int64_t step_ns) {
    environment.advance_ns(step_ns);
    EXPECT_TRUE(store->make_due_available());
    return store->jobs().value().size();
  }
  void finish_next() {
    const JobInfo run = store->start_next("default").value().value();
    EXPECT_TRUE(store->finish(run.id, run.execution.value(), Outcome::success));
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment);
  std::unique_ptr<JobStore> store;
};

TEST_F(Upkeep, StoresAResultWithTheEndOfItsRun) {
  open();
  add_every_state(*store);
  const auto refusal = [&](const std::string& json) {
    return store->complete(numbered(5), 2, json).error().reason;
  };
  EXPECT_EQ(refusal("{"), "invalid_result");
  EXPECT_EQ(refusal('"' + std::string(600'000, 'x') + '"'), "result_bytes");
  EXPECT_EQ(refusal(std::string(40, '[') + std::string(40, ']')), "result_bytes");
  EXPECT_EQ(store->complete(numbered(5), 3, "1").error().reason, "invalid_transition");
  EXPECT_EQ(store->complete(numbered(5), 2, R"({"b":null,"a":[1.5]})").value().state,
            JobState::completed);
  EXPECT_EQ(refusal("2"), "invalid_transition");
  EXPECT_EQ(store->finish(numbered(3), 2, Outcome::success).error().message,
            "this run has ended or never began: the job is cancelled");
  for (int round = 0; round < 2; ++round) {
    open();
    EXPECT_EQ(store->result(numbered(5)), R"({"a":[1.5],"b":null})");
    ASSERT_TRUE(store->compact());
  }
  EXPECT_EQ(store->result(numbered(1)).error().reason, "result_missing");
  EXPECT_EQ(store->result(numbered(2)).error().reason, "task_failed");
  EXPECT_EQ(store->result(numbered(3)).error().reason, "task_cancelled");
  EXPECT_EQ(store->result(numbered(4)).error().reason, "result_not_ready");
}

TEST_F(Upkeep, AStoreV1RefusesResultsAndSchedules) {
  options.format_version = 1;
  open();
  ASSERT_TRUE(store->insert(numbered(1), work(1)));
  const JobInfo run = store->start(numbered(1)).value();
  EXPECT_EQ(store->complete(run.id, *run.execution, "1").error().code, ErrorCode::unsupported);
  EXPECT_EQ(store->schedule("s", each_minute()).error().code, ErrorCode::unsupported);
}

TEST_F(Upkeep, AScheduleRunsOncePerDueTimeAcrossRestartsAndClockSteps) {
  open();
  ASSERT_TRUE(store->schedule("s", each_minute()));
  EXPECT_EQ(jobs_after(k_minute_ns - 1'000'000), 0U);
  EXPECT_EQ(jobs_after(1'000'000), 1U);
  ASSERT_TRUE(store->compact());
  environment.advance_ns(k_minute_ns / 2);
  open();
  const std::uint64_t sequence = store->next_sequence();
  ASSERT_TRUE(store->schedule("s", each_minute()));
  EXPECT_EQ(store->next_sequence(), sequence);
  EXPECT_EQ(jobs_after(k_minute_ns / 2), 2U);
  EXPECT_EQ(jobs_after(-60 * k_minute_ns), 2U);
  EXPECT_EQ(jobs_after(60 * k_minute_ns), 2U);
  EXPECT_EQ(jobs_after(10 * k_minute_ns), 3U);

  // A clock that was wrong by a year does not stop the schedule for a year.
  EXPECT_EQ(jobs_after(365 * k_day_ns), 4U);
  EXPECT_EQ(jobs_after(k_minute_ns), 5U);
  EXPECT_EQ(jobs_after(-365 * k_day_ns), 5U);
  open();
  EXPECT_EQ(jobs_after(k_minute_ns), 6U);

  EXPECT_TRUE(store->cancel_schedule("s").value().cancelled);
  open();
  EXPECT_EQ(jobs_after(k_day_ns), 6U);
  EXPECT_EQ(store->cancel_schedule("t").error().reason, "unknown_schedule");
}

TEST_F(Upkeep, AChangedStartMovesAScheduleAndTheSameStartDoesNot) {
  open();
  const auto zero = static_cast<std::uint64_t>(environment.now_us() / 1000);
  const auto declare = [&](std::uint64_t start_s) {
    ScheduleDefinition definition = each_minute();
    definition.start_at_ms = zero + start_s * 1000;
    return (store->schedule("s", definition).value().next_at_ms - zero) / 1000;
  };
  EXPECT_EQ(declare(130), 130U);
  EXPECT_EQ(declare(190), 190U);
  EXPECT_EQ(declare(10), 10U);
  EXPECT_EQ(jobs_after(10 * k_minute_ns), 1U);
  EXPECT_EQ(declare(10), 610U);
  EXPECT_EQ(declare(30), 630U);
  environment.advance_ns(5 * k_minute_ns);
  open();
  const std::uint64_t sequence = store->next_sequence();
  EXPECT_EQ(declare(30), 630U) << "the missed due time is still owed";
  EXPECT_EQ(store->next_sequence(), sequence);
}

TEST_F(Upkeep, AStartThatFollowsTheClockLeavesAScheduleAlone) {
  constexpr std::uint64_t k_day_ms = 86'400'000;
  const auto now_ms = [&] { return static_cast<std::uint64_t>(environment.now_us() / 1000); };
  for (unsigned variant = 0; variant < 8; ++variant) {
    const std::string id = std::to_string(variant);
    const std::uint64_t lead_ms = (variant & 1U) * k_day_ms;
    ScheduleDefinition rule = each_minute();
    rule.cron = (variant & 2U) != 0 ? "0 * * * *" : "";
    rule.every_ms = rule.cron.empty() ? k_day_ms : 0;
    const auto restart = [&] {
      if ((variant & 4U) != 0) {  // as an earlier release left the store
        std::ignore = files.erase(std::string(k_root) + "/.varve-errors");
      }
      open();
    };
    open();
    rule.start_at_ms = now_ms() + lead_ms;
    ASSERT_TRUE(store->schedule(id, rule));
    for (const std::int64_t pause_ms : {7, 2'345, 5'000'011, 200'000'123}) {
      jobs_after(pause_ms * 1'000'000);
      ASSERT_TRUE(store->compact());
      restart();
      const std::uint64_t sequence = store->next_sequence();
      rule.start_at_ms = now_ms() + lead_ms - 300;
      ASSERT_TRUE(store->schedule(id, rule));
      EXPECT_EQ(store->next_sequence(), sequence) << variant << ' ' << pause_ms;
    }
    restart();
    rule.start_at_ms = (now_ms() / k_day_ms + 2) * k_day_ms;
    EXPECT_EQ(store->schedule(id, rule).value().next_at_ms, rule.start_at_ms) << variant;
  }
}

TEST_F(Upkeep, TheFirstStartOfAnExistingScheduleCounts) {
  constexpr std::uint64_t k_day_ms = 86'400'000;
  open();
  ScheduleDefinition rule = each_minute();
  rule.cron = "";
  rule.every_ms = k_day_ms;
  rule.start_at_ms.reset();
  ASSERT_TRUE(store->schedule("s", rule));
  jobs_after(7'000'000'000);
  rule.start_at_ms = static_cast<std::uint64_t>(environment.now_us() / 1000) + k_day_ms + 1;
  EXPECT_EQ(store->schedule("s", rule).value().next_at_ms, rule.start_at_ms);
}

TEST_F(Upkeep, AnEditedOptionKeepsTheInterval) {
  open();
  ScheduleDefinition rule = each_minute();
  const std::uint64_t due = store->schedule("s", rule).value().next_at_ms;
  jobs_after(k_minute_ns / 2);
  ++rule.job.timeout_ms;
  EXPECT_EQ(store->schedule("s", rule).value().next_at_ms, due);
}

TEST_F(Upkeep, AJobMadeUnderAWrongClockLeavesTheEarlierDueTimesToRun) {
  open();
  ASSERT_TRUE(store->schedule("s", each_minute()));
  EXPECT_EQ(jobs_after(365 * k_day_ns), 1U);
  EXPECT_EQ(jobs_after(-365 * k_day_ns), 1U);
  EXPECT_EQ(jobs_after(k_minute_ns), 2U);
  EXPECT_EQ(store->schedules().value().at(0).problem, "");
}

TEST_F(Upkeep, AScheduleSaysWhenItWaitsForAClockThatWasSetBack) {
  open();
  ScheduleDefinition daily = each_minute(Overlap::allow, CatchUp::all);
  daily.every_ms *= 1440;
  ASSERT_TRUE(store->schedule("s", daily));
  const auto problem = [&] { return store->schedules().value().at(0).problem; };
  EXPECT_EQ(jobs_after(6 * k_day_ns), 6U);
  EXPECT_EQ(problem(), "");
  for (const std::int64_t days : {-1, -5, 1}) {
    EXPECT_EQ(jobs_after(days * k_day_ns), 6U);
    EXPECT_EQ(problem().contains("set back"), days != -5) << days;
  }
  EXPECT_EQ(jobs_after(6 * k_day_ns), 7U);
  EXPECT_EQ(jobs_after(k_day_ns), 8U);
  EXPECT_EQ(problem(), "");
}

TEST_F(Upkeep, ARefusalOfArgumentsStatesTheLimit) {
  open();
  const auto insert = [&](const std::string& value) {
    JobDefinition definition = work(0);
    definition.args_json = R"({"x":)" + value + '}';
    const auto inserted = store->insert(store->new_id(), definition);
    return inserted ? std::string() : inserted.error().message;
  };
  EXPECT_EQ(insert(std::string(29, '[') + std::string(29, ']')), "");
  EXPECT_THAT(insert(std::string(30, '[') + std::string(30, ']')), testing::HasSubstr("30 levels"));
  std::string zeros = "[0";
  for (int i = 0; i < 10'000; ++i) {
    zeros += ",0";
  }
  EXPECT_THAT(insert(zeros + ']'), testing::HasSubstr("10000 values"));
}

TEST_F(Upkeep, CatchingUpAndOverlapFollowTheDefinition) {
  open();
  ASSERT_TRUE(store->schedule("s", each_minute(Overlap::skip)));
  EXPECT_EQ(jobs_after(k_minute_ns), 1U);
  EXPECT_EQ(jobs_after(k_minute_ns), 1U);
  finish_next();
  EXPECT_EQ(jobs_after(k_minute_ns / 2), 1U);

  ASSERT_TRUE(store->schedule("s", each_minute(Overlap::queue)));
  EXPECT_EQ(jobs_after(k_minute_ns), 2U);
  EXPECT_EQ(jobs_after(k_minute_ns), 2U);
  finish_next();
  EXPECT_EQ(jobs_after(k_minute_ns / 4), 3U);
  finish_next();

  ASSERT_TRUE(store->schedule("s", each_minute(Overlap::skip, CatchUp::all)));
  EXPECT_EQ(jobs_after(2 * k_minute_ns + k_minute_ns / 4), 4U);
  finish_next();
  EXPECT_EQ(jobs_after(k_minute_ns / 4), 5U);

  ASSERT_TRUE(store->schedule("s", each_minute(Overlap::allow, CatchUp::all)));
  EXPECT_EQ(jobs_after(7 * k_minute_ns), 12U);
}

TEST_F(Upkeep, RefusesAScheduleThatCannotRun) {
  open();
  ScheduleDefinition both = each_minute();
  both.cron = "@daily";
  ScheduleDefinition never = both;
  never.every_ms = 0;
  never.cron = "0 0 31 4 *";
  for (const ScheduleDefinition& bad : {both, never}) {
    EXPECT_EQ(store->schedule("s", bad).error().reason, "invalid_schedule");
  }
  EXPECT_EQ(store->schedule(std::string(129, 's'), each_minute()).error().reason,
            "invalid_schedule");
  EXPECT_TRUE(store->schedules().value().empty());
}

// The job is durable, and the record of its delivery is not.
TEST(JobStoreCreation, ARaceAtAnyCallLeavesOneOwnerAndABusyStore) {
  for (const unsigned version : {1U, 2U}) {
    JobStoreOptions options;
    options.format_version = version;
    options.threads = 1;
    for (int turn = 0;; ++turn) {
      io::SimulatedFileSystem files;
      std::optional<Result<std::unique_ptr<JobStore>>> rival;
      int calls = 0;
      files.set_hook([&](const io::Call&) {
        if (calls++ == turn) {
          rival = JobStore::open_or_create(files, "/jobs", options);
        }
      });
      const auto own = JobStore::open_or_create(files, "/jobs", options);
      files.set_hook({});
      if (!rival) {
        break;
      }
      ASSERT_NE(own.has_value(), rival->has_value()) << turn;
      const Error& error = own ? rival->error() : own.error();
      EXPECT_EQ(error.code, ErrorCode::locked) << turn << error.text();
    }
  }
}

TEST(UpkeepOnDisk, ADeliveryThatWasCutInHalfInsertsNoSecondJob) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "jobs";
  io::FixedEnvironment environment;
  const auto open = [&] {
    return JobStore::open_or_create(io::posix_file_system(), path, queue_options(environment))
        .value();
  };
  ASSERT_TRUE(open()->schedule("s", each_minute()));
  environment.advance_ns(k_minute_ns);
  ASSERT_TRUE(open()->make_due_available());
  const fs::path segment =
      fs::directory_iterator(path + "/epochs")->path() / "segments" / segment_name(1);
  const std::string bytes = varve::test::read_file(segment);
  fs::resize_file(segment, bytes.rfind(k_record_magic));
  fs::remove(path + "/.varve-end");
  const auto store = open();
  EXPECT_EQ(store->schedules().value().at(0).last_at_ms, std::nullopt);
  ASSERT_TRUE(store->make_due_available());
  EXPECT_TRUE(store->schedules().value().at(0).last_at_ms);
  EXPECT_EQ(store->jobs().value().size(), 1U);
}

TEST_F(Upkeep, ALateWorkerCannotEndTheRunOfAJobThatReusesItsId) {
  options.retention = std::chrono::minutes(1);
  open();
  std::set<std::uint64_t> executions;
  for (int life = 0; life < 4; ++life) {
    if (life == 2) {
      open();
    }
    ASSERT_FALSE(store->insert(numbered(1), work(life)).value().existed);
    const JobInfo run = store->start(numbered(1)).value();
    for (const std::uint64_t late : executions) {
      EXPECT_FALSE(store->finish(run.id, late, Outcome::success));
      EXPECT_FALSE(store->complete(run.id, late, "1"));
    }
    executions.insert(run.execution.value());
    ASSERT_TRUE(store->compact());
    ASSERT_TRUE(store->finish(run.id, *run.execution, Outcome::success));
    EXPECT_EQ(jobs_after(k_minute_ns / 2), 1U);
    EXPECT_EQ(jobs_after(k_minute_ns / 2), 0U);
  }
}

TEST(UpkeepOnDisk, ACompactionThatIsInterruptedAtAnyPointLeavesTheStoreUsable) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "jobs";
  io::FixedEnvironment environment;
  const auto store =
      JobStore::create(io::posix_file_system(), path, queue_options(environment)).value();
  add_every_state(*store);
  int interruptions = 0;
  for (bool done = false; !done;) {
    try {
      int left = interruptions;
      const base::InterruptScope scope([&left] { return left-- <= 0; });
      done = store->compact().has_value();
      ASSERT_TRUE(done);
    } catch (const base::Interrupted&) {
      ++interruptions;
    }
    EXPECT_EQ(std::distance(fs::directory_iterator(path + "/epochs"), {}), 1);
    ASSERT_FALSE(store->poisoned());
  }
  EXPECT_GE(interruptions, 8);
  EXPECT_TRUE(store->insert(numbered(9), work(9)));
}

TEST(UpkeepOnDisk, AnIdleStoreRemovesItsExpiredJobs) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "jobs";
  io::FixedEnvironment in_2024;
  JobStoreOptions options = queue_options(in_2024);
  options.retention = std::chrono::hours(1);
  add_every_state(*JobStore::create(io::posix_file_system(), path, options).value());
  const auto store = JobStore::open(io::posix_file_system(), path).value();
  for (int polls = 0; polls < 6000 && store->find(numbered(1)).value(); ++polls) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_EQ(store->jobs().value().size(), 5U);
}

TEST_F(Upkeep, ATimeoutIgnoresTheTimeOfDay) {
  struct SettableClock final : io::Environment {
    std::int64_t now_us() override { return now_ns() / 1000; }
    std::int64_t now_ns() override { return steady.now_ns() + offset_ns; }
    std::int64_t monotonic_ns() override { return steady.now_ns(); }
    void random(std::span<std::byte> out) override { steady.random(out); }
    std::uint64_t process_id() override { return 1; }
    io::FixedEnvironment steady;
    std::int64_t offset_ns = 0;
  } clock;
  options.environment = &clock;
  options.enforce_timeouts = true;
  open();
  ASSERT_TRUE(store->insert(numbered(1), work(1)) && store->start(numbered(1)));
  clock.offset_ns = k_day_ns;
  ASSERT_TRUE(store->make_due_available());
  EXPECT_EQ(states_in(*store), "1:executing");
  clock.steady.advance_ns(k_minute_ns);
  ASSERT_TRUE(store->make_due_available());
  EXPECT_EQ(states_in(*store), "1:retryable");
  store.reset();
}

TEST_F(Upkeep, AStoreAboveItsBudgetsOpensAndDrains) {
  for (const unsigned version : {1U, 2U}) {
    io::SimulatedFileSystem disk;
    JobStoreOptions small = queue_options(environment, version);
    add_every_state(*JobStore::create(disk, k_root, small).value());
    small.budgets.backlog_bytes = 2000;
    small.budgets.retained_jobs = 3;
    const auto over = JobStore::open(disk, k_root, small).value();
    EXPECT_EQ(over->insert(numbered(9), work(9)).error().reason, "backlog_bytes");
    for (std::uint8_t number = 4; number <= 6; ++number) {
      ASSERT_TRUE(over->cancel(numbered(number)));
    }
    EXPECT_TRUE(over->insert(numbered(9), work(9)));
  }
}

// A thousandth of the default budget admits a thousand jobs with 400 bytes of arguments.
TEST_F(Upkeep, TheDefaultBudgetAdmitsAMillionOrdinaryJobs) {
  EXPECT_EQ(options.budgets.retained_jobs & options.budgets.retained_bytes &
                options.budgets.retained_nodes,
            k_no_limit);
  options.budgets.backlog_bytes /= 1000;
  open();
  std::vector<JobStore::Submission> batch(1000);
  for (JobStore::Submission& one : batch) {
    one = {store->new_id(), work(0)};
    one.definition.args_json = R"({"text":")" + std::string(400, 'x') + "\"}";
  }
  EXPECT_TRUE(store->insert_all(batch).value().back());
}

TEST_F(Upkeep, OpenOrCreateFinishesACreationThatFailedAtAnyCall) {
  for (const unsigned version : {1U, 2U}) {
    std::uint64_t call = 0;
    for (;; ++call) {
      io::SimulatedFileSystem disk;
      disk.set_fault(io::Fault{call, io::FaultKind::no_space, true});
      std::ignore = JobStore::open_or_create(disk, k_root, queue_options(environment, version));
      if (disk.faults_met() == 0) {
        break;
      }
      disk.set_fault(std::nullopt);
      const auto again =
          JobStore::open_or_create(disk, k_root, queue_options(environment, version));
      ASSERT_TRUE(again) << call << ": " << again.error().text();
      EXPECT_TRUE((*again)->insert(numbered(1), work(1)));
    }
    EXPECT_GT(call, 5U);
  }
}

TEST_F(Upkeep, OpenOrCreateNeverReplacesAStoreThatLostItsMarker) {
  open();
  ASSERT_TRUE(store->insert(numbered(1), work(1)));
  store.reset();
  ASSERT_TRUE(files.open_directory(k_root).value()->remove_file(k_current_name));
  EXPECT_EQ(JobStore::open_or_create(files, k_root, options).error().system_errno, EEXIST);
}

// Producers fill the disk, workers drain it, and the store frees it once the jobs have expired.
TEST(UpkeepOnDisk, FillsASmallDiskTenTimesAndContinues) {
  VARVE_ON_SMALL_DISK(2 << 20);
  const std::string path = varve::test::small_disk() / "jobs";
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment);
  options.retention = std::chrono::minutes(1);
  auto store = JobStore::open_or_create(io::posix_file_system(), path, options).value();
  JobDefinition later = work(0);
  later.scheduled_at_ms = 4'000'000'000'000;
  ASSERT_TRUE(store->insert(numbered(1), later));
  JobDefinition large = work(0);
  large.args_json = R"({"text":")" + std::string(20'000, 'x') + "\"}";
  for (int round = 0; round < 10; ++round) {
    std::vector<JobId> accepted;
    auto inserted = store->insert(store->new_id(), large);
    for (; inserted; inserted = store->insert(store->new_id(), large)) {
      accepted.push_back(inserted->job.id);
    }
    ASSERT_EQ(inserted.error().system_errno, ENOSPC) << inserted.error().text();
    ASSERT_THAT(inserted.error().message,
                testing::ContainsRegex("free at least [1-9][0-9]+ bytes"));
    ASSERT_FALSE(store->poisoned());
    ASSERT_GT(accepted.size(), 20U) << round;
    if (round % 2 == 1) {
      store.reset();
      store = JobStore::open(io::posix_file_system(), path, options).value();
    }
    for (const JobId& id : accepted) {
      const JobInfo run = store->start(id).value();
      ASSERT_TRUE(store->complete(id, run.execution.value(), "true"));
    }
    environment.advance_ns(2 * k_minute_ns);
  }
  EXPECT_EQ(store->find(numbered(1)).value().value().state, JobState::scheduled);
  store.reset();
  const auto verified = varve::test::run_tool({"verify", path});
  EXPECT_EQ(verified.exit_code, 0) << verified.out;
  EXPECT_THAT(verified.out, testing::Not(testing::HasSubstr(".varve-")));
}

}  // namespace
}  // namespace varve::tay::test::queues
