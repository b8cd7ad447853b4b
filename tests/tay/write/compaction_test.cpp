// SPDX-License-Identifier: MIT OR Apache-2.0
// A JobStore on a Store v2: compaction, retention, batches, and a long run.
#include <atomic>
#include <cinttypes>
#include <numeric>
#include <thread>

#include "tests/from_environment.hpp"
#include "tests/tay/queue_fixtures.hpp"
#include "tests/tay/stores.hpp"

namespace varve::tay::test::queues {
namespace {

using std::chrono::minutes;

class StoreV2 : public ::testing::Test {
 protected:
  void create() { store = JobStore::create(files, k_root, options).value(); }
  void reopen() {
    store.reset();
    store = JobStore::open(files, k_root, options).value();
  }
  std::size_t epochs() {
    return files.open_directory(std::string(k_root) + "/epochs").value()->list().value().size();
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment);
  std::unique_ptr<JobStore> store;
};

TEST_F(StoreV2, CountsRevisionsPerJob) {
  create();
  add_every_state(*store);
  const JobInfo running = store->find(numbered(5)).value().value();
  EXPECT_EQ(running.revision, 2U);
  EXPECT_EQ(running.execution, 2U);
  const JobInfo retried = store->find(numbered(7)).value().value();
  EXPECT_EQ(retried.cycle, 4U);
  EXPECT_EQ(retried.available_order, 8U);
  reopen();
  EXPECT_EQ(store->settled(), 1U);
  EXPECT_EQ(states_in(*store),
            "1:completed 2:discarded 3:cancelled 4:retryable 5:retryable 6:scheduled 7:available "
            "8:available");
}

TEST_F(StoreV2, RemovesEndedJobsExactlyAtTheRetention) {
  options.retention = minutes(90);
  create();
  add_every_state(*store);
  options.retention.reset();  // the store remembers it
  reopen();
  environment.advance_ns(90 * k_minute_ns - 1'000'000);
  EXPECT_EQ(store->compact().value().expired_jobs, 0U);
  environment.advance_ns(1'000'000);
  const Compaction done = store->compact().value();
  EXPECT_EQ(done.expired_jobs, 3U);
  EXPECT_EQ(done.jobs, 5U);
  EXPECT_LT(done.bytes_after, done.bytes_before);
  EXPECT_EQ(epochs(), 1U);
  reopen();
  EXPECT_EQ(states_in(*store), "4:retryable 5:retryable 6:scheduled 7:available 8:available");
  EXPECT_FALSE(store->insert(numbered(1), work(99)).value().existed);
}

TEST_F(StoreV2, KeepsRunsDeadlinesAndReadyOrderAcrossACompaction) {
  options.retention = minutes(1);
  options.enforce_timeouts = true;
  create();
  ASSERT_TRUE(store->insert(numbered(9), work(9)) && store->cancel(numbered(9)));
  environment.advance_ns(k_minute_ns);
  add_every_state(*store);
  ASSERT_EQ(store->compact().value().expired_jobs, 1U);
  EXPECT_EQ(store->finish(numbered(5), 2, Outcome::success).value().state, JobState::completed);
  EXPECT_EQ(store->start_next("default").value().value().id, numbered(8));
  ASSERT_TRUE(store->compact());
  environment.advance_ns(k_minute_ns);
  EXPECT_EQ(store->start_next("default").value().value().id, numbered(7));
  EXPECT_EQ(store->find(numbered(8)).value().value().diagnostic, 5);
  ASSERT_TRUE(store->finish(numbered(7), 5, Outcome::success));
  reopen();
  EXPECT_EQ(store->find(numbered(7)).value().value().state, JobState::completed);
}

TEST_F(StoreV2, ContinuesInTheOldEpochAfterAFailedAutomaticCompaction) {
  options.compact_after_bytes = 1000;
  create();
  ASSERT_TRUE(store->insert(numbered(1), work(1)));
  files.set_fault(io::Fault{0, io::FaultKind::no_space, true, mask_of(io::CallKind::rename)});
  for (std::uint8_t number = 2; number <= 4; ++number) {
    ASSERT_TRUE(store->insert(numbered(number), work(number)));
  }
  EXPECT_EQ(store->compaction_error().value().system_errno, ENOSPC);
  EXPECT_EQ(files.faults_met(), 2U);  // one attempt and its clean-up, not one per call
  EXPECT_FALSE(store->poisoned());
  EXPECT_EQ(epochs(), 1U);
  files.set_fault(std::nullopt);
  for (std::uint8_t number = 5; number <= 7; ++number) {
    ASSERT_TRUE(store->insert(numbered(number), work(number)));
  }
  EXPECT_FALSE(store->compaction_error());
  reopen();
  EXPECT_EQ(store->jobs().value().size(), 7U);
}

TEST_F(StoreV2, RemovesAbandonedEpochsButNoForeignFile) {
  create();
  const std::string root = std::string(k_root) + "/epochs/";
  const std::string abandoned = root + "e-" + std::string(32, '1');
  const std::string annotated = root + "e-" + std::string(32, '2');
  const std::string candidate = root + ".tay-candidate-" + std::string(32, '3') + ".tmp";
  const std::string legacy = root + "legacy-" + std::string(32, '4');
  for (const std::string& epoch : {abandoned, annotated, candidate, legacy}) {
    ASSERT_TRUE(files.put(epoch + "/segments/" + segment_name(1), {}));
  }
  ASSERT_TRUE(files.put(annotated + "/notes.txt", {}));
  ASSERT_TRUE(store->compact());
  EXPECT_FALSE(files.identity_of(abandoned));
  EXPECT_FALSE(files.identity_of(candidate));
  EXPECT_TRUE(files.identity_of(annotated + "/notes.txt"));
  EXPECT_TRUE(files.identity_of(legacy + "/segments/" + segment_name(1)));
}

TEST_F(StoreV2, StopsAcknowledgingWhenCurrentIsReplaced) {
  create();
  const std::string current = std::string(k_root) + "/CURRENT";
  const Bytes bytes = files.get(current).value();
  ASSERT_TRUE(files.erase(current) && files.put(current, bytes));
  EXPECT_EQ(store->insert(numbered(1), work(1)).error().reason, "owner_lost");
}

TEST_F(StoreV2, RotatesItsTail) {
  create();
  add_every_state(*store);
  ASSERT_TRUE(store->compact() && store->cancel(numbered(8)));
  EXPECT_EQ(store->seal().value(), 2U);
  ASSERT_TRUE(store->cancel(numbered(7)));
  reopen();
  EXPECT_TRUE(states_in(*store).ends_with("7:cancelled 8:cancelled"));
}

TEST_F(StoreV2, RefusesRetentionAndCompactionForStoreV1) {
  options.format_version = 1;
  options.retention = minutes(1);
  EXPECT_EQ(JobStore::create(files, k_root, options).error().reason, "retention");
  EXPECT_FALSE(files.identity_of(k_root));
  options.retention.reset();
  create();
  const std::uint64_t before = files.hash();
  EXPECT_EQ(store->compact().error().code, ErrorCode::unsupported);
  store.reset();
  options.retention = minutes(1);
  EXPECT_EQ(JobStore::open(files, k_root, options).error().code, ErrorCode::unsupported);
  options.retention = minutes(0);
  EXPECT_EQ(JobStore::open(files, k_root, options).error().reason, "retention");
  EXPECT_EQ(files.hash(), before);
}

TEST_F(StoreV2, ReportsEachElementOfABatchAndSyncsOnce) {
  create();
  const std::vector<JobStore::Submission> jobs = {{numbered(1), work(1)},
                                                  {numbered(2), JobDefinition()},
                                                  {numbered(1), work(2)},
                                                  {numbered(1), work(1)},
                                                  {numbered(3), work(3)}};
  files.set_trace(true);
  const auto inserted = store->insert_all(jobs).value();
  EXPECT_EQ(std::ranges::count(files.trace(), io::CallKind::sync, &io::Call::kind), 1);
  EXPECT_EQ(inserted.at(1).error().reason, "invalid_definition");
  EXPECT_EQ(inserted.at(2).error().reason, "conflict");
  EXPECT_TRUE(inserted.at(3).value().existed);
  EXPECT_EQ(inserted.at(4).value().job.id, numbered(3));
  EXPECT_EQ(store->start_many("default", 5).value().size(), 2U);
  const std::vector<JobStore::Completion> ends = {{numbered(1), 7}, {numbered(3), 2}};
  const auto finished = store->finish_all(ends).value();
  EXPECT_EQ(finished.at(0).error().reason, "invalid_transition");
  EXPECT_EQ(states_in(*store), "1:executing 3:completed");
}

TEST_F(StoreV2, RunsEveryJobOnceWhileThreadsMeetCompactions) {
  constexpr int k_threads = 4;
  constexpr int k_each = 40;
  options.retention = minutes(1);
  options.compact_after_bytes = 4096;
  create();
  std::array<std::atomic<int>, std::size_t{k_threads} * k_each> runs{};
  std::vector<std::jthread> threads;
  threads.reserve(k_threads);
  for (int thread = 0; thread < k_threads; ++thread) {
    threads.emplace_back([&, thread] {
      for (int n = thread * k_each; n < (thread + 1) * k_each; ++n) {
        ASSERT_TRUE(store->insert(store->new_id(), work(n)));
        const JobInfo run = store->start_next("default").value().value();
        ++runs.at(std::stoul(run.definition.args_json.substr(5)));
        ASSERT_TRUE(store->finish(run.id, run.execution.value(), Outcome::success));
        environment.advance_ns(k_minute_ns / 4);
      }
    });
  }
  threads.clear();
  EXPECT_TRUE(std::ranges::all_of(runs, [](const std::atomic<int>& count) { return count == 1; }));
  EXPECT_LT(store->jobs().value().size(), runs.size() / 2);
}

std::uint64_t resident_bytes() {
  std::ifstream statm("/proc/self/statm");
  std::uint64_t size = 0;
  std::uint64_t pages = 0;
  statm >> size >> pages;
  return pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::uint64_t bytes_below(const varve::test::fs::path& root) {
  std::uint64_t total = 0;
  for (const auto& entry : varve::test::fs::recursive_directory_iterator(root)) {
    total += entry.is_regular_file() ? entry.file_size() : 0;
  }
  return total;
}

// Inserts, starts and finishes one batch. Every 50th run fails and is retried in a later batch.
// Returns the number of jobs completed.
std::uint64_t pass_batch(JobStore& store, std::span<JobStore::Submission> batch,
                         std::uint64_t& runs) {
  for (JobStore::Submission& submission : batch) {
    submission.id = store.new_id();
  }
  const auto succeeded = [](const auto& result) { return result.has_value(); };
  EXPECT_TRUE(std::ranges::all_of(store.insert_all(batch).value(), succeeded));
  const std::vector<JobInfo> started = store.start_many("default", batch.size() + 64).value();
  std::vector<JobStore::Completion> ends(started.size());
  std::uint64_t completed = 0;
  for (std::size_t i = 0; i < started.size(); ++i) {
    const bool fails = ++runs % 50 == 0 && started[i].attempt == 1;
    ends[i] = {started[i].id, *started[i].execution,
               fails ? Outcome::worker_failure : Outcome::success};
    completed += fails ? 0 : 1;
  }
  EXPECT_TRUE(std::ranges::all_of(store.finish_all(ends).value(), succeeded));
  return completed;
}

// VARVE_TAY_JOBS=10000000 is the full size. Memory and disk rise and fall with each compaction, so
// the peaks of two tenths are compared.
TEST(LongRunningQueue, MemoryAndDiskStayLevel) {
  const std::uint64_t total = varve::test::from_environment("VARVE_TAY_JOBS", 10'000);
  const std::uint64_t batch_jobs = std::clamp<std::uint64_t>(total / 1000, 1, 1000);
  const std::uint64_t batches_per_tenth = total / 10 / batch_jobs;
  const varve::test::ScratchDirectory scratch;
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment);
  options.durability = Durability::write;
  options.retention = minutes(1);
  options.compact_after_bytes = batch_jobs * 32'000;
  const std::string path = scratch / "jobs";
  auto store = JobStore::create(io::posix_file_system(), path, options).value();
  std::vector<JobStore::Submission> batch(batch_jobs, {JobId(), work(1)});
  std::array<std::uint64_t, 10> memory{};
  std::array<std::uint64_t, 10> disk{};
  std::array<std::uint64_t, 10> jobs{};
  std::uint64_t runs = 0;
  std::uint64_t completed = 0;
  for (std::size_t tenth = 0; tenth < 10; ++tenth) {
    for (std::uint64_t i = 0; i < batches_per_tenth && !HasFailure(); ++i) {
      completed += pass_batch(*store, batch, runs);
      environment.advance_ns(k_minute_ns / 6);
      const auto states = store->states().value();
      jobs[tenth] = std::max(jobs[tenth], std::reduce(states.begin(), states.end()));
      memory[tenth] = std::max(memory[tenth], resident_bytes());
      disk[tenth] = std::max(disk[tenth], bytes_below(path));
    }
    std::printf("tenth %zu: at most %" PRIu64 " jobs, %" PRIu64 " bytes resident, %" PRIu64
                " on disk\n",
                tenth + 1, jobs[tenth], memory[tenth], disk[tenth]);
  }
  completed += pass_batch(*store, {}, runs);
  EXPECT_EQ(completed, 10 * batches_per_tenth * batch_jobs);
  EXPECT_FALSE(store->compaction_error());
  const auto ratio = [](const auto& peaks) {
    return static_cast<double>(peaks[9]) / static_cast<double>(peaks[1]);
  };
  EXPECT_NEAR(ratio(jobs), 1, 0.2);
  EXPECT_NEAR(ratio(disk), 1, 0.2);
  if (!varve::test::address_sanitized() && !varve::test::thread_sanitized()) {
    EXPECT_NEAR(ratio(memory), 1, 0.2);
  }
  store.reset();
  EXPECT_TRUE(JobStore::open(io::posix_file_system(), path, options));
}

}  // namespace
}  // namespace varve::tay::test::queues
