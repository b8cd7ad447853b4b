// SPDX-License-Identifier: MIT OR Apache-2.0
// What an open JobStore consists of.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "io/group_commit.hpp"
#include "io/writer_guard.hpp"
#include "tay/queue/job_listener.hpp"
#include "tay/queue/scheduler.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

// What one caller wants, and the answer.
struct JobOperation {
  enum class Kind : std::uint8_t {
    insert,
    next_ready,
    start_next,
    start,
    finish,
    cancel,
    retry,
    make_due_available,
    call,
  };
  Kind kind = Kind::insert;
  JobId id{};
  const NewJob* new_job = nullptr;
  std::string_view queue_key;
  std::uint64_t execution = 0;
  Outcome outcome = Outcome::success;
  Failure failure = Failure::returned_error;
  const std::function<void()>* step = nullptr;  // call
  bool by_listener = false;

  Result<void> refusal;
  // Turned into a JobInfo by its own caller, not while all others wait.
  std::optional<JobCopy> job;
  bool existed = false;
  std::uint64_t count = 0;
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
    VARVE_TRY(transact([&] { out = engine.with_space(step); }));
    return out;
  }

  // Every change goes through one of these two.
  Result<void> submit(std::span<JobOperation> operations);
  template <class Step>
  auto change(Step step) -> decltype(step()) {
    try {
      return guard.run(mutex, std::move(step));
    } catch (...) {
      changed.notify_all();
      throw;
    }
  }

  Result<void> commit(std::span<JobOperation* const> batch);
  Result<void> perform_all(std::span<JobOperation* const> batch);
  Result<void> perform(JobOperation& operation);
  // False if the deadline passed or a stop was requested first.
  bool sleep_until_work(std::string_view queue_key, std::chrono::steady_clock::time_point deadline,
                        const std::stop_token& stop);
  Result<void> perform_on(JobOperation& operation, JobEngine::Index index);
  // Ends the runs that were interrupted, and starts the timer if it is needed.
  Result<void> begin();
  void run_timer();
  // From here to plan_compaction(), the mutex is held.
  Result<void> start_timer();
  // Runs the schedules and applies the retention.
  void tend();
  // False for `pause_ms` after a compaction.
  bool has_expired_jobs(std::uint64_t pause_ms) const;
  bool is_retention_due() const;
  bool free_disk_space();
  Result<Compaction> compact();
  void compact_if_due();
  // Sets `compact_at_bytes` for a log that has `from_bytes` now.
  void plan_compaction(std::uint64_t from_bytes);
  Result<JobInfo> submit_for_job(JobOperation operation);
  Result<std::optional<JobInfo>> submit_for_queue(JobOperation::Kind kind,
                                                  std::string_view queue_key);
  Result<void> check_poison() const {
    const auto& poison = engine.writer().poison();
    return poison ? fail(ErrorCode::poisoned, "poisoned",
                         "an earlier write failed (" + poison->text() +
                             "); reopen the store and check the job")
                  : Result<void>();
  }

  io::WriterGuard guard;
  mutable std::mutex mutex;         // of the engine; held while a batch is written
  std::condition_variable changed;  // a job changed, or the writer failed
  JobEngine engine;
  Scheduler scheduler;
  bool crash_counts_as_attempt;
  std::uint64_t settled = 0;
  std::string original_path;
  std::optional<std::chrono::minutes> retention;  // replaces the store's
  std::uint64_t compact_after_bytes = 0;          // 0: only on request
  std::uint64_t compact_at_bytes = k_no_limit;    // the size of the log that triggers it
  std::optional<Error> compaction_error;
  std::optional<std::uint64_t> expiry_ms;  // the retention, if it is applied automatically
  std::uint64_t compacted_at_ms = 0;       // of the last attempt
  io::GroupCommit<JobOperation> queue;
  // Guarded by the mutex, too.
  std::unique_ptr<JobListener> listener;
  std::condition_variable timer_changed;
  bool closing = false;
  std::jthread timer;  // calls tend(); runs only with the system's clock
};

}  // namespace varve::tay
