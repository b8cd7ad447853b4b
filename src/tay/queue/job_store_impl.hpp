// SPDX-License-Identifier: MIT OR Apache-2.0
// What an open JobStore consists of.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "base/mutex.hpp"
#include "io/group_commit.hpp"
#include "io/writer_guard.hpp"
#include "tay/queue/engine/compactor.hpp"
#include "tay/queue/engine/scheduler.hpp"
#include "tay/queue/server/job_listener.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

// What one caller wants, and why it was not run.
struct JobOperation {
  const std::function<void()>& step;
  bool by_listener = false;
  Result<void> refusal = {};
};

struct JobStore::Impl {
  Impl(JobEngine made, const std::string& path, const JobStoreOptions& options);
  ~Impl();  // ends the threads
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Runs `step` with the mutex held, as part of a batch, and returns after the batch's commit.
  Result<void> transact(const std::function<void()>& step, bool by_listener = false);
  // The same for a step that returns a Result.
  template <class Step>
  auto transact_for(Step step) -> decltype(step()) {
    decltype(step()) out = fail(ErrorCode::poisoned, "poisoned", {});
    VARVE_TRY(transact([&] {
      mutex.assume_held();
      out = engine.with_space(step);
    }));
    return out;
  }

  // Calls `step(engine, i)` for each `i` below `count`, in one batch, after the overdue runs have
  // ended. Each call returns a Result, and succeeds or fails separately.
  template <class Step>
  auto change_jobs(std::size_t count, Step step)
      -> Result<std::vector<std::invoke_result_t<Step, JobEngine&, std::size_t>>>;
  // The same for one call of `step(engine)`.
  template <class Step>
  auto change_job(Step step) -> std::invoke_result_t<Step, JobEngine&>;
  // The same for `how(engine, index)` on the job with this id. Returns the job as it is then.
  template <class Change>
  Result<JobInfo> change_job(const JobId& id, Change how);
  // The queue's next job, if one is ready. Called by such a step.
  Result<std::optional<JobCopy>> next_job(std::string_view queue_key, bool starts);

  // Every change goes through this.
  template <class Step>
  auto change(Step step) -> decltype(step()) {
    try {
      return guard.run(mutex, std::move(step));
    } catch (...) {
      changed.notify_all();
      throw;
    }
  }

  // Takes the mutex, unless the store is unusable. The analysis cannot follow a lock into a Result.
  Result<std::unique_lock<std::mutex>> hold() const VARVE_THREAD_SAFETY(assert_capability(mutex)) {
    return guard.lock(mutex);
  }

  Result<void> commit(std::span<JobOperation* const> batch);
  void commit_part() VARVE_REQUIRES(mutex);
  Result<void> perform_all(std::span<JobOperation* const> batch) VARVE_REQUIRES(mutex);
  // False if the deadline passed or a stop was requested first.
  bool sleep_until_work(std::string_view queue_key, std::chrono::steady_clock::time_point deadline,
                        const std::stop_token& stop);
  // Ends the runs that were interrupted, and starts the timer if it is needed.
  Result<void> begin();
  void run_timer();
  Result<void> start_timer() VARVE_REQUIRES(mutex);
  // Runs the schedules and applies the retention.
  void tend() VARVE_REQUIRES(mutex);
  // False for `pause_ms` after a compaction.
  bool has_jobs_past_retention(std::uint64_t pause_ms) const VARVE_REQUIRES(mutex);
  bool is_retention_due() const VARVE_REQUIRES(mutex);
  bool free_disk_space() VARVE_REQUIRES(mutex);
  // Compacts on this thread, and keeps the mutex throughout.
  Result<Compaction> compact_at_once() VARVE_REQUIRES(mutex);
  // The same while other calls continue. The caller has set `compacting`, and released the mutex.
  Result<Compaction> compact_concurrently(bool automatic);
  // An automatic compaction, in the background unless it is short.
  void start_compaction() VARVE_REQUIRES(mutex);
  Result<Compaction> end_compaction(Result<CompactionReport> done) VARVE_REQUIRES(mutex);
  void compact_if_due() VARVE_REQUIRES(mutex);
  // Sets `compact_at_bytes` for a log that has `from_bytes` now.
  void plan_compaction(std::uint64_t from_bytes) VARVE_REQUIRES(mutex);
  Result<void> check_poison() const VARVE_REQUIRES(mutex) {
    const auto& poison = engine.writer().poison();
    return poison ? fail(ErrorCode::poisoned, "poisoned",
                         "an earlier write failed (" + poison->text() +
                             "); reopen the store and check the job")
                  : Result<void>();
  }

  io::WriterGuard guard;
  mutable base::Mutex mutex;        // of the engine; held while a batch is written
  std::condition_variable changed;  // a job changed, a compaction ended, or the writer failed
  JobEngine engine VARVE_GUARDED_BY(mutex);
  const JobEngine& unlocked_engine;  // only for new_id() and prepare(), which need no lock
  Scheduler scheduler VARVE_GUARDED_BY(mutex);
  const bool has_system_environment;  // and not a test's clock and randomness
  base::Mutex id_mutex;
  std::vector<JobId> spare_ids VARVE_GUARDED_BY(id_mutex);
  bool crash_counts_as_attempt;
  std::uint64_t settled = 0;
  std::string original_path;
  std::optional<std::chrono::minutes> retention;  // replaces the store's
  std::uint64_t compact_after_bytes = 0;          // 0: only on request
  std::uint64_t compact_at_bytes VARVE_GUARDED_BY(mutex) =
      k_no_limit;  // the size of the log that triggers it
  std::optional<Error> compaction_error VARVE_GUARDED_BY(mutex);
  std::optional<std::uint64_t> expiry_ms;  // the retention, if it is applied automatically
  std::uint64_t compacted_at_ms VARVE_GUARDED_BY(mutex) = 0;  // of the last attempt
  bool compacting VARVE_GUARDED_BY(mutex) = false;
  std::uint64_t compactions VARVE_GUARDED_BY(mutex) = 0;
  std::uint64_t failed_compactions VARVE_GUARDED_BY(mutex) = 0;
  std::atomic<bool> draining = false;
  io::GroupCommit<JobOperation> queue;
  std::unique_ptr<JobListener> listener VARVE_GUARDED_BY(mutex);
  std::condition_variable timer_changed;
  bool closing VARVE_GUARDED_BY(mutex) = false;
  std::jthread compactor;  // started under the mutex, unless `closing`
  std::jthread timer;      // calls tend(); runs only with the system's clock
};

}  // namespace varve::tay
