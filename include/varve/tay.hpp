// SPDX-License-Identifier: MIT OR Apache-2.0
// A Tay job store to embed: jobs that survive the process and the machine, in the on-disk format
// Store v1 or Store v2. For reading a store without owning it see store.hpp and tay_inspect.hpp.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"
#include "varve/result.hpp"
#include "varve/tay_job.hpp"
#include "varve/tay_listen.hpp"
#include "varve/tay_options.hpp"
#include "varve/tay_policy.hpp"
#include "varve/tay_schedule.hpp"

namespace varve::tay {

struct JobStoreOptions {
  Durability durability = Durability::sync;
  // The active segment is sealed and the next one begun before it would become larger.
  // 16777352..1073741824 bytes.
  std::uint64_t rotation_bytes = 67'108'864;
  Budgets budgets;
  InsertionLimits insertion;
  unsigned threads = 1;  // of recovery; 0: all cores
  // Clock and randomness; null: the system's. With any other, no thread of the store watches the
  // time: call make_due_available() to run schedules and apply the retention.
  io::Environment* environment = nullptr;
  // open() settles a job that it finds executing as a failed attempt (Failure::died) instead of an
  // interruption, so that a job which crashes its process is discarded after max_attempts. The
  // same applies to the runs of a worker that disconnects from the socket.
  bool crash_counts_as_attempt = false;
  // A run that lasts JobDefinition::timeout_ms is ended with Outcome::timeout by the next call that
  // may change a job, or by a waiting wait_next(). Its worker is not stopped; its finish() fails
  // with `invalid_transition`.
  bool enforce_timeouts = false;
  // If the log ends in an incomplete record or footer and nothing else is wrong, open() replaces
  // the store with a copy that lacks those bytes, and keeps the original; see
  // JobStore::original_path(). No job is held. A log that lacks records which were synced is
  // refused either way.
  bool salvage_torn_tail = true;
  // What create() makes: 1 for Store v1, 2 for Store v2. open() accepts both.
  unsigned format_version = 2;
  // Store v2: how long a job is kept after it ends; at least a minute, or k_keep_forever. It is
  // stored by create() and by each compaction. Unset: the store's own, and for ever in a new one.
  std::optional<std::chrono::minutes> retention = std::nullopt;
  // Store v2: compact automatically when the log has grown by this many bytes since the last
  // compaction, and has at least doubled. 0: never. Unset: 32 MiB, or never if no job can expire.
  // Unless it is 0, a store also compacts itself when jobs have expired or the disk is full.
  std::optional<std::uint64_t> compact_after_bytes = std::nullopt;
};

// For monitoring. The totals count from the opening of the store.
struct JobStoreStatistics {
  std::array<std::uint64_t, k_job_states> states{};
  std::uint64_t longest_wait_ms = 0;  // of the jobs that are ready to run
  std::uint64_t log_bytes = 0;
  bool compacting = false;
  std::uint64_t compactions = 0;
  std::uint64_t failed_compactions = 0;
  ListenerStatistics listener;
};

// The one owner of a store, from recovery to the end. Thread-safe: many threads may call at once,
// and what they bring at the same moment becomes one write, one read-back and one sync.
//
// A call that changes a job returns once the change is durable (Durability::sync), or written and
// read back (Durability::write). If it fails with anything but invalid_argument or limit, whether
// the change is in the log is unknown; the object is then poisoned, and every later call fails with
// ErrorCode::poisoned. Destroy it and open the store again: a change that is found there counts.
// The same holds after an exception during a change, and in a forked child
// (docs/reference/library.md).
//
// Errors of calls: invalid_argument with the reason `unknown_job`, `invalid_transition` (the job's
// state does not allow it, or the execution is not its current one), `conflict` (the id is taken by
// a job of another definition), `invalid_definition`, `job_id`; limit with the word of the budget
// that is reached (retained_jobs, payload_bytes, sequence_exhausted...). None of these changes
// anything. Nor does a lack of disk space or a failure to read a job's arguments, which stay on
// disk, unless poisoned() is true.
class JobStore {
 public:
  // Makes a new store in a directory that must not exist, and opens it. With `finish_existing` it
  // may exist if it holds nothing but what an interrupted creation leaves.
  static Result<std::unique_ptr<JobStore>> create(io::FileSystem& files, const std::string& path,
                                                  const JobStoreOptions& options = {},
                                                  bool finish_existing = false);

  // Takes the lock, recovers, activates. Completes a rotation that was interrupted. Jobs that are
  // found executing were interrupted: each is made retryable with the same attempt before anything
  // else happens. ErrorCode::locked if another process owns the store; torn, damaged, unsupported
  // or limit as recovery refuses it, and nothing was changed then.
  static Result<std::unique_ptr<JobStore>> open(io::FileSystem& files, const std::string& path,
                                                const JobStoreOptions& options = {});
  // Opens the store, or creates it if `path` is missing, an empty directory, or what an interrupted
  // creation left. A directory that holds anything else is refused.
  static Result<std::unique_ptr<JobStore>> open_or_create(io::FileSystem& files,
                                                          const std::string& path,
                                                          const JobStoreOptions& options = {});
  ~JobStore();  // waits for a compaction, and lets go of the lock
  JobStore(const JobStore&) = delete;
  JobStore& operator=(const JobStore&) = delete;

  // A random id.
  JobId new_id();

  struct Insertion {
    JobInfo job;
    bool existed = false;  // a job of that id and the same definition was there: nothing is written
  };
  Result<Insertion> insert(const JobId& id, const JobDefinition& definition);

  // The job of this queue that is to run next, if one is ready: the one eligible first, then the
  // one that became available first. Scheduled and retryable jobs whose time has come are made
  // available before.
  Result<std::optional<JobInfo>> next_ready(std::string_view queue_key);
  // The same, and starts it in the same step. JobInfo::execution names this run in finish().
  Result<std::optional<JobInfo>> start_next(std::string_view queue_key);
  // As start_next(), but sleeps until the queue has a job to start. nullopt once `timeout` has
  // passed or `stop` is requested. Every waiting call must return before the store is destroyed.
  Result<std::optional<JobInfo>> wait_next(std::string_view queue_key,
                                           std::chrono::milliseconds timeout,
                                           const std::stop_token& stop = {});
  // Starts a job that is available, even if the clock was set back since it became so, or the gate
  // of its availability key is closed.
  Result<JobInfo> start(const JobId& id);

  // Ends the run `execution`. Failure and timeout lead to a retry after a growing delay, or discard
  // the job after its last attempt; an interruption does not count as an attempt. `failure` says
  // more of Outcome::worker_failure.
  Result<JobInfo> finish(const JobId& id, std::uint64_t execution, Outcome outcome,
                         Failure failure = Failure::returned_error);
  // Ends the run as a failure or timeout, and keeps up to 8 KiB of each text for last_error(). The
  // run ends even if the texts cannot be written.
  Result<JobInfo> finish_with_error(const JobId& id, std::uint64_t execution,
                                    std::string_view message, std::string_view traceback = {},
                                    Outcome outcome = Outcome::worker_failure);
  // Store v2: ends the run successfully and stores its result, any JSON value of up to 512 KiB, in
  // the same record. The result expires with its job. If it is refused, the run continues.
  Result<JobInfo> complete(const JobId& id, std::uint64_t execution, std::string_view result_json);
  // The stored result as JSON. If there is none, invalid_argument with the reason `unknown_job`,
  // `result_not_ready`, `task_failed`, `task_cancelled` or `result_missing`.
  Result<std::string> result(const JobId& id) const;
  // Why the job last failed, if its worker said so. It expires with the job.
  Result<std::optional<JobError>> last_error(const JobId& id) const;
  // Of any job that has not ended, running or not.
  Result<JobInfo> cancel(const JobId& id);
  // Makes a job available at once: a retryable one now instead of later, a discarded one anew from
  // its first attempt. Refused with `still_running` while a worker on the socket may still run its
  // function.
  Result<JobInfo> retry(const JobId& id);
  // Makes every scheduled and retryable job available whose time has come; gives their number.
  Result<std::uint64_t> make_due_available();

  // Store v2: makes or replaces the schedule `id` (1 to 128 bytes). The same definition again
  // changes nothing, so a program can declare its schedules at each start. While the store is open,
  // a thread of its own inserts one job per due time. Refusal: `invalid_schedule`.
  Result<ScheduleInfo> schedule(const std::string& id, const ScheduleDefinition& definition);
  // The jobs that it has inserted stay. Refusal: `unknown_schedule`.
  Result<ScheduleInfo> cancel_schedule(const std::string& id);
  Result<std::vector<ScheduleInfo>> schedules() const;  // sorted by id

  // Replaces the policy of a queue, durably; `{}` removes it. It applies to connected workers and
  // to every call that chooses a job, but not to start(). Refusal: `invalid_policy`.
  Result<void> set_policy(const std::string& queue_key, const QueuePolicy& policy);
  Result<QueuePolicies> policies() const;

  // Lets other processes enqueue and run jobs, with Tay's executor protocol on a Unix socket, until
  // the store is destroyed. Returns the socket's absolute path. Their runs always have timeouts.
  Result<std::string> listen(const ListenOptions& options = {});
  // Prepares for closing: connected workers get no more jobs, and a compaction in the background is
  // dropped. Waits up to `timeout` for their runs, and returns how many are still open. Producers
  // are served as before.
  Result<std::uint64_t> drain(std::chrono::milliseconds timeout);
  Result<JobStoreStatistics> statistics() const;
  // Why listening has stopped, which happens when the store is poisoned; otherwise unset.
  std::optional<Error> listener_error() const;

  // Batches: one write and one sync for many jobs of one caller. The elements succeed or fail
  // separately, in order, with the errors of the single calls; a crash may keep any prefix.
  struct Submission {
    JobId id{};
    JobDefinition definition;
  };
  Result<std::vector<Result<Insertion>>> insert_all(std::span<const Submission> submissions);
  // Starts up to `max_jobs` ready jobs, and no more than 4096.
  Result<std::vector<JobInfo>> start_many(std::string_view queue_key, std::size_t max_jobs);
  struct Completion {
    JobId id{};
    std::uint64_t execution = 0;
    Outcome outcome = Outcome::success;
    Failure failure = Failure::returned_error;
  };
  Result<std::vector<Result<JobInfo>>> finish_all(std::span<const Completion> completions);

  // Store v2: publishes a new epoch without the expired jobs, whose ids become free again, and
  // deletes the old one. Other calls continue meanwhile, unless the disk is nearly full. After a
  // failure the store continues in its old epoch, unless poisoned() is true. ErrorCode::unsupported
  // for a Store v1.
  Result<Compaction> compact();
  // Why the last compaction failed; unset if it succeeded. An automatic compaction reports its
  // failure only here, and is tried again after the log has grown by as much again.
  std::optional<Error> compaction_error() const;

  // Seals the active segment and begins the next; ErrorCode::invalid_argument, reason
  // `empty_segment`, if it holds no record. Gives the sealed segment's id.
  Result<std::uint64_t> seal();

  // What is durable now. These wait while a batch is being written.
  Result<std::optional<JobInfo>> find(const JobId& id) const;
  Result<std::vector<JobInfo>> jobs() const;  // sorted by id
  Result<std::array<std::uint64_t, k_job_states>> states() const;
  // When the next scheduled or retryable job becomes due, in milliseconds since 1970.
  Result<std::optional<std::uint64_t>> next_due_ms() const;

  // How many jobs open() found executing.
  std::uint64_t settled() const;
  // Where open() left the original after salvaging a torn tail; empty if it did not.
  const std::string& original_path() const;
  // The sequence of the next record; 0 if the store is exhausted and only to be read.
  std::uint64_t next_sequence() const;
  bool poisoned() const;

 private:
  struct Impl;
  explicit JobStore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::tay
