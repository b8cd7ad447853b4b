// SPDX-License-Identifier: MIT OR Apache-2.0
// The live producer (section 15): decides events by the rules of replay, puts them into the log and
// applies them. One thread at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "io/disk_reserve.hpp"
#include "tay/queue/engine/dependency_table.hpp"
#include "tay/queue/engine/job_graph.hpp"
#include "tay/queue/engine/key_table.hpp"
#include "tay/queue/engine/lock_table.hpp"
#include "tay/queue/engine/queue_gate.hpp"
#include "tay/queue/engine/run_table.hpp"
#include "tay/queue/files/error_log.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/queue/files/local_leases.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tay/queue/files/value_files.hpp"
#include "tay/state/ready_index.hpp"
#include "tay/write/log_writer.hpp"
#include "varve/tay_job.hpp"

namespace varve::tay {

// On disk: a snapshot without its definition, and the largest disk reserve.
inline constexpr std::uint64_t k_snapshot_frame_bytes = 512;
inline constexpr std::uint64_t k_max_reserve_bytes = std::uint64_t{64} << 20;

// Of `varve job`. Tay is as tight as the library's defaults only with the jobs that it inserts
// itself, and replays 100,000 nodes. These leave room for the records around the arguments.
inline constexpr std::uint64_t k_served_argument_nodes = 99'000;
inline constexpr InsertionLimits k_served_limits{.payload_bytes = 2U << 20,
                                                 .args_bytes = 2U << 20,
                                                 .nodes = k_served_argument_nodes + 100,
                                                 .args_json_bytes = 512U << 10};

// Each takes three records.
inline constexpr std::uint32_t k_max_forfeited_attempts = 1000;

inline constexpr const char* k_still_running = "still_running";  // the reason of a refusal

inline std::unexpected<Error> bad_call(std::string reason, std::string message) {
  return fail(ErrorCode::invalid_argument, std::move(reason), std::move(message));
}

std::unexpected<Error> expired_job(const Id& id);

// A job to insert, made ready without a look at the others, so that many threads can do it at once.
struct NewJob {
  ByteSpan definition;   // the canonical map; the caller's
  Event event;           // looks into the definition
  Result<void> refusal;  // why there can be no such job, if so
  JobTerms terms = {};

  // Of its event in a Store v1, to which the limits of both versions apply.
  std::size_t payload_bytes() const { return definition.size() + k_insertion_bytes; }
};

// A job as it was at one moment.
struct JobCopy {
  Job job;           // see JobEngine::shown()
  Bytes definition;  // of a dependent, its plain_definition()
};

// Which jobs a connected worker runs.
struct JobDemand {
  std::set<std::string, std::less<>> tasks;
  bool all_tasks = false;
  std::set<std::string, std::less<>> queues;  // empty: all
  std::uint32_t last_queue = ~0U;             // a Job::queue; the first turn is that of queue 0
  bool takes_long_lists = true;               // see has_long_collection()
};

// Whether the job's expiry applies, or has applied.
bool may_expire(const Job& job, const JobTerms& terms);

// When a job with this insertion and these terms expires; k_nil for never.
std::uint64_t expiry_of(const Event& insertion, const JobTerms& terms);

// The shorter of two waits, where unset means for ever.
inline std::optional<std::uint64_t> sooner(std::optional<std::uint64_t> a,
                                           std::optional<std::uint64_t> b) {
  return a && b ? std::min(a, b) : a ? a : b;
}

// Jobs are named by their index in jobs().jobs(), which a compaction may change between two
// transactions or in with_space(). Definitions and results stay on disk.
// What a call adds waits in the log until commit(); the table is ahead by as much. A call that is
// refused changes nothing. After a failed commit the table is worth nothing.
class JobEngine {
 public:
  using Index = std::uint32_t;

  // `jobs`, `epoch` and `value_files` are those of the Candidate.
  JobEngine(JobTable jobs, LogWriter writer, const InsertionLimits& limits,
            EpochState epoch = EpochState(), std::vector<std::string> value_files = {});

  struct Insertion {
    Index job = 0;
    bool existed = false;
  };
  // `definition`: the canonical map. Any thread may call these three at any time.
  NewJob prepare(const Id& id, ByteSpan definition) const;
  Id new_id() const;
  std::uint64_t now_ms() const;  // since 1970
  // Whether the limits on one job allow it.
  Result<void> check_size(const NewJob& job) const;
  Result<Insertion> insert(const NewJob& job);
  // The first job of the queue that may start now; what became due is made available before.
  Result<std::optional<Index>> next_ready(std::string_view queue_key);
  // Builds the index for first_ready_for().
  void index_by_worker() { by_worker(); }
  // The next job for a worker, from the queues of the highest priority that may start one. Those
  // take turns, so it is from the next of them after `last_queue`.
  std::optional<Index> first_ready_for(const JobDemand& demand);
  // The first available job of each task in each queue.
  std::vector<Index> first_ready_of_each();
  // Whether the worker runs such jobs, and its lock, its gate and its queue's policy let it start.
  bool may_run(const JobDemand& demand, const Job& job);
  bool has_long_list(const Job& job) const {
    return job.definition_nodes > k_max_sdk_items && long_lists_.contains(job.id);
  }

  // Locks and expiries; see job_terms.cpp.

  TermsFile& terms() { return *terms_; }
  const TermsFile& terms() const { return *terms_; }
  // The job that holds this job's lock; null if it has none, or that is free.
  const Id* lock_holder(const Job& job) const;
  bool holds_lock(const Id& id) const { return locks_.held_by(id) != nullptr; }
  // Does nothing for a job without a lock. Outside the engine, only for a job that is in use.
  void acquire_lock(const Job& job);
  // The older jobs of the same lock that only a worker or a policy could keep from starting now.
  std::vector<Index> older_with_same_lock(Index index) const;
  bool has_expired(Index index) const;
  // Discards an available job that has expired.
  Result<void> forfeit(Index index);
  Result<void> forfeit_expired(std::uint64_t max_jobs = k_no_limit);
  // How many have been discarded since the last call.
  std::uint64_t take_missed_starts() { return std::exchange(missed_starts_, 0); }

  // Jobs that wait for other jobs; see job_precedence.cpp.

  // Whether insert() would accept the job's predecessors, once those in the sorted list `pending`
  // are stored.
  Result<void> check_predecessors(const NewJob& job, std::span<const Id> pending = {}) const;
  // Retries the dependents of retried jobs, and discards those of failed ones.
  Result<void> follow_predecessors(std::uint64_t max_stops = k_no_limit);
  // Whether a predecessor or a job of its key keeps this waiting job from starting.
  bool waits_for_jobs(const Job& job) const;
  // The latter.
  std::optional<Id> key_blocker(const Job& job) const;
  // Whether the store lacks a predecessor that the operator has not waived.
  bool has_lost_predecessor(const Job& job) const;
  // The newest job that has not ended, and has the key of this keyed_job_id().
  std::optional<Index> newest_with_key(const Id& id) const;
  // Returns the job of the same key whose next run does the work of this one, if there is one. It
  // then expires no earlier than this one would have, durably and without a commit.
  Result<std::optional<Index>> merge(const NewJob& job);
  // The number of jobs in each JobTable::shown_state().
  std::array<std::uint64_t, k_job_states> shown_states() const;

  // Reads the policies, the holds, the terms and the notes. Until then no queue has a policy.
  Result<void> load_policies();
  QueuePolicies policies() const;
  // Other queues keep theirs. Durable when it returns, without a commit.
  Result<void> set_policies(const QueuePolicies& wanted);
  std::uint64_t policy_changes() const { return policy_changes_; }
  // Milliseconds from `time`, of elapsed_ms(), until a rate that was used up then admits a job.
  std::optional<std::uint64_t> rate_wait_ms(std::uint64_t time) const;
  // The jobs that wait for the operator after a salvage, and cannot start.
  const Holds& holds() const { return holds_; }
  // Ends their holds, and waives their predecessors that are missing, or were cancelled while held.
  // Durable when it returns, without a commit.
  Result<void> release_holds(std::span<const Index> jobs);
  // What the job's queue makes it wait if its current attempt fails.
  std::uint64_t backoff_ms(const Job& job) const;
  // Replaces the wait of a retryable job.
  Result<void> retry_in(Index job, std::uint64_t wait_ms);

  // A job that is in use is not offered as ready, whatever its state. This is not stored.
  void set_in_use(const Id& id, bool is_used);
  const RunTable& runs() const { return runs_; }
  // Reads the definition before a change, so that copy() cannot fail after it. A job whose
  // definition is damaged stays in use, so that it does not block its queue.
  Result<ByteSpan> load(Index job);
  Result<void> start(Index job);
  // Replaces the deadline of an executing job's run; k_nil for none.
  void time_run(const Id& id, std::uint64_t timeout_ms);
  // `execution`, here and below: as in JobInfo.
  bool is_current_run(Index job, std::uint64_t execution) const;
  Result<void> finish(Index job, std::uint64_t execution, Outcome outcome, Failure failure);
  // A successful finish and its result, one encoded value, in one record.
  Result<void> complete(Index job, std::uint64_t execution, ByteSpan result);
  // See JobStore::result(). The encoded value is valid until the next call.
  Result<ByteSpan> result(Index job) const;
  // The same for the canonical definition.
  Result<ByteSpan> definition(Index job) const;
  ErrorLog& errors() { return errors_; }
  std::optional<JobError> last_error(Index index) const {
    return errors_.find(job(index).id, job(index).inserted_at);
  }
  // Also takes a job that a predecessor has discarded, so that it does not resume.
  Result<void> cancel(Index job);
  Result<void> retry(Index job);
  // The same for a program or an operator, which also resumes the job's dependents. Both refuse
  // with `still_running` until the function of the last run is known to have ended, because whoever
  // found its work undone may yet be wrong, and refuse a job that a predecessor would stop again.
  Result<void> retry_on_request(Index job);
  Result<void> check_retry(Index job) const;
  // Discards a retryable job. The format allows that only after the last attempt, so the remaining
  // ones are logged as failed. If they are too many, or one is refused, the job is cancelled.
  Result<void> give_up(Index job);
  Result<std::uint64_t> make_due_available(std::uint64_t max_jobs = k_no_limit);
  // Ends the run of every executing job (after activation, before anything else): as interrupted,
  // or with `as_failure` as an attempt whose worker died. A run that may continue under a lease is
  // inherited instead, and ends in that way with the lease, unless time_run() claims it. Commits.
  Result<void> settle(bool as_failure);

  // What the next engine needs to know about leases; see inherited_runs.cpp.

  // Reads the notes, which load_policies() also does. Only once.
  void load_leases();
  // Replaces the kernel as the witness of local leases. Only before load_policies().
  void set_lease_probe(LeaseProbe probe) { lease_probe_ = std::move(probe); }
  bool is_lease_held(std::uint64_t local_lease) const {
    return lease_probe_(local_lease, local_lease + 1);
  }
  // Call before a local lease is granted.
  void expect_local_lease() { expects_local_leases_ = true; }
  // Call before a timed lease is granted. Durable when it returns, without a commit.
  Result<void> expect_lease(std::uint64_t lease_ms);
  // From now on the timed leases that the previous engine has granted do not run out.
  void keep_timed_leases();
  // Call when no worker holds one.
  void expect_no_lease();
  // Call after start().
  void note_owner(Index job, const RunOwner& owner);
  // Call when the function of a run continues although the log has ended that run.
  void note_function(const Id& id, const RunOwner& owner);
  std::vector<RunTable::Inherited> inherited_runs() const { return runs_.inherited_runs(); }
  // Call when the worker with this lease has claimed its runs.
  void note_resumption(std::uint64_t lease);

  // From now on each run that start() begins has a deadline.
  void enforce_timeouts() { enforce_timeouts_ = true; }
  // Ends every run that is past its deadline with Outcome::timeout, and the inherited runs whose
  // owners are gone.
  Result<void> expire_overdue();
  // Milliseconds until next_ready() may have work for this queue or a deadline passes; 0 if that is
  // so now; nullopt if only another call can change it.
  std::optional<std::uint64_t> idle_ms(std::string_view queue_key);
  // The same without the jobs that are available already.
  std::optional<std::uint64_t> idle_ms();
  // Milliseconds of a clock that cannot be set.
  std::uint64_t elapsed_ms();
  // The same without the times in which this process could hear no worker, as while it was paused
  // or its disk hung. Leases and the silence of workers are measured by it.
  std::uint64_t attended_ms();
  // Promises that a clock is read at least once a second. Until then no absence can be noticed.
  void notice_absences() {
    elapsed_ms();
    notices_absences_ = true;
  }

  // From now on a change for which the disk has no space is refused without a trace, instead of
  // failing its commit. `free_space` may compact the store, and returns whether it did; it is empty
  // if no job can expire.
  void on_full_disk(std::function<bool()> free_space) {
    claims_space_ = true;
    free_space_ = std::move(free_space);
  }
  // As LogWriter::rotate(), but a full disk is a refusal that leaves the segment active.
  Result<std::uint64_t> rotate();
  // Runs `step`, and again if it lacked disk space and some could be freed. `step` returns a
  // Result and looks its jobs up itself.
  template <class Step>
  auto with_space(Step step) -> decltype(step()) {
    auto done = step();
    if (!done && free_space_ && io::is_out_of_space(done.error()) && free_space_()) {
      return step();
    }
    return done;
  }
  // No job in the table ended before this time; k_nil if none has ended.
  std::uint64_t first_end_ms() const { return first_end_ms_; }

  // An event as a whole, from elsewhere: `invalid_transition` unless it may follow, and for an
  // event that makes a job live the budgets. `payload` is its encoding, which the event's spans
  // lie in. A Store v2 gets the corresponding mutation instead, and `payload` is not used.
  Result<RecordPlace> take(const Event& event, ByteSpan payload, const JobTerms& terms = {});
  // Store v2: the same for a schedule's record or a result, decoded from `payload`.
  Result<RecordPlace> take(const Schema2Record& record, ByteSpan payload);
  // Store v2: the availability order that take() gives this event; 0 for none.
  std::uint64_t order_for(const Event& event) const;

  // About the size of an epoch with the live jobs alone.
  std::uint64_t live_epoch_bytes() const;

  Result<std::optional<Index>> find(const Id& id) const;
  // The same, but a missing job is the error `unknown_job`.
  Result<Index> require(const Id& id) const;
  // Of the job's definition; unset if it has none, or there is no such job.
  std::optional<std::uint64_t> scheduled_at_ms(const Id& id) const;
  // ErrorCode::unsupported for a Store v1, which cannot store `what`.
  Result<void> require_store_v2(std::string_view what) const;
  std::uint64_t executing() const {
    return jobs_.states()[static_cast<std::size_t>(JobState::executing)];
  }
  const EpochState& epoch() const { return epoch_; }
  const Job& job(Index index) const { return jobs_.jobs()[index]; }
  const JobTable& jobs() const { return jobs_; }
  // By compactions. While it stays the same, so does the index of every job.
  std::uint64_t removed_jobs() const { return removed_jobs_; }
  // With `state`, `execution` and `eligible_at` as JobInfo has them.
  Job shown(Index index) const;
  Result<JobCopy> copy(Index index) const;
  // The scheduled or retryable job that becomes due first, after the time at which it does.
  std::optional<std::pair<std::uint64_t, Index>> first_waiting() const;
  // Since when the oldest available job outside the paused queues has been ready; k_nil if there
  // is none.
  std::uint64_t oldest_ready_ms();
  LogWriter& writer() { return writer_; }
  const LogWriter& writer() const { return writer_; }

 private:
  friend class Compactor;
  // What a compaction needs to see the jobs as they were when it began.
  struct Frozen {
    std::size_t jobs = 0;                // their number then
    std::map<Index, Job> changed;        // as they were before their first change
    std::vector<Index> past_retention;   // ascending; these must not change any more
    std::uint64_t first_end_ms = k_nil;  // among the others
    const Manifest* manifest = nullptr;  // of the new epoch
    std::set<Id> needed;                 // see needed_predecessors()
  };

  Result<void> before_change(Index job);
  void after_change(const Job& job);
  void remove(Index job);
  SegmentPlace place_of(const RecordPlace& record);
  Result<ByteSpan> read_value(const Id& id, SegmentPlace place, std::uint32_t length) const;
  // With `long_lists`, only the jobs for which has_long_list() gives that answer.
  ReadyIndex make_index(ReadyIndex::Kind kind, std::optional<bool> long_lists = {}) const;
  const ReadyIndex& by_queue();
  const ReadyIndex& by_worker();
  const QueueGate* gate_of(const Job& job) const;
  std::uint64_t start_wait_ms(const Job& job);
  void apply_policies(const QueuePolicies& policies);
  std::uint64_t due_ms(const Job& job) const;
  bool is_listed(const Job& job) const;
  void list(Index job);
  void unlist(Index job);
  void enter_indexes(Index job);
  void leave_indexes(Index job);
  // Availability keys; see job_dependencies.cpp. Every change of a job lies between the next two.
  void leave_dependency(const Job& job);
  void enter_dependency(const Job& job);
  bool is_admitted(const Job& job) const;
  void apply_gate(const std::string& key);
  void apply_gates();
  // Follows the clock, and wakes the jobs of open gates. Returns their number.
  Result<std::uint64_t> tend_gates(std::uint64_t max_jobs);
  // Call after a change of a job, or of its use. `job` is null if the store no longer has it.
  void update_waits(const Id& id, const Job* job);
  // Acts on what the job waits for now.
  void review(const Id& id);
  // The same for all dependents, of which it holds those that have lost a predecessor.
  void review_dependents();
  void forget_dependent(const Job& job);
  Standing standing(const Id& id) const;
  Turn turn(const Job& dependent) const;
  bool has_failed_predecessor(const Job& job) const;
  std::string cause_of_stop(const Job& dependent) const;
  // Corrects the errors of these stopped jobs, and of those after them, if the cause has changed.
  void restate_stops(std::vector<Id> dependents);
  bool is_being_removed(Index job) const;
  Result<void> resume_dependents();
  Result<void> stop_dependent(Index job);
  Result<void> waive_predecessors(const Job& dependent);
  // Logs the next attempt of an available job as failed.
  Result<void> fail_without_run(Index job);
  Result<void> check_function_has_ended(Index job) const;
  const JobTerms& terms_or_none(const Job& job) const;
  Result<void> load_terms();
  Result<void> store_terms(const Event& insertion, JobTerms terms);
  // Whether no other job keeps this one from starting.
  Result<void> check_turn(Index index) const;
  const std::string* lock_of(const Job& job) const;
  bool is_locked_out(const Job& job) const;
  // Runs `change` on the lock table, and keeps the indexes in step with the lock's candidates.
  void change_lock(const std::string& key, const std::function<void()>& change);
  // Frees the job's lock, and forgets its function, unless it is executing or in use.
  void release_if_ended(const Id& id);
  // Call before the end of a run is logged that a crash has interrupted.
  void note_crash(const Job& job);
  // Whether a crash has interrupted this waiting job, so that later jobs of its lock wait for it.
  bool keeps_its_turn(const Job& job) const;
  std::uint64_t run_name(const Job& job) const;
  Result<void> claim_space(const RecordPlace& place, bool is_new_job);
  std::uint64_t compaction_reserve_bytes() const;
  Result<void> check_run(Index job, std::uint64_t execution) const;
  std::uint64_t draw(std::uint64_t most) const;
  Result<void> emit(Event& event, const Job& job);
  Result<void> emit(const Event& event, const JobTerms& terms = {});
  Result<void> make_insertion(NewJob& out) const;
  Result<void> check_history(std::size_t payload_bytes) const;
  Result<void> check_retained(const Job& added) const;
  // Whether the owner of an inherited run or function may still claim it.
  bool may_return(const RunOwner& owner);
  void end_inherited_functions(const std::function<bool(const RunOwner&)>& has_ended);
  Result<void> end_abandoned_runs();
  // Call before an executing job is cancelled whose worker may be out of reach.
  void keep_function(const Job& job);
  // False if no worker can still have the run of this executing job.
  bool inherit(const Job& job);

  JobTable jobs_;
  EpochState epoch_;
  LogWriter writer_;
  InsertionLimits limits_;
  mutable ValueFiles values_;
  std::map<std::uint32_t, std::uint64_t> written_segments_;  // of this epoch: number to id
  mutable Id cached_id_{};
  mutable Bytes cached_definition_;
  ErrorLog errors_;
  RunTable runs_;
  Holds holds_;                       // by a salvage
  std::unique_ptr<TermsFile> terms_;  // the writer syncs it, so its address must not change
  LockTable locks_;
  DependencyTable dependencies_;
  JobGraph graph_;
  KeyTable keys_;
  std::set<Id> resuming_;  // these three have dependents, and review() keeps them up to date
  std::set<Id> stopping_;
  std::set<Id> shown_as_scheduled_;
  std::set<std::pair<std::uint64_t, Index>> start_deadlines_;  // the listed jobs, by their expiry
  std::uint64_t missed_starts_ = 0;
  std::set<Id> long_lists_;  // the jobs whose arguments has_long_collection()
  // The constructor builds this from the members above.
  std::optional<ReadyIndex> waiting_;  // always set; the other two are built when needed
  std::optional<ReadyIndex> by_queue_;
  std::optional<ReadyIndex> by_worker_;       // without the jobs of `long_lists_`
  std::optional<ReadyIndex> long_by_worker_;  // those; set with `by_worker_`
  // The retryable jobs that are not due at their `eligible_at`, and therefore not in `waiting_`.
  std::set<std::pair<std::uint64_t, Index>> deferred_;
  std::map<Index, std::uint64_t> deferred_until_;
  std::map<std::string, QueueGate, std::less<>> gates_;
  std::int64_t top_priority_ = 0;  // no queue has a higher one
  std::uint64_t policy_changes_ = 0;
  Frozen* frozen_ = nullptr;  // during a compaction
  Bytes payload_;             // used again
  bool giving_up_ = false;    // these starts do not count against a rate
  bool enforce_timeouts_ = false;
  bool opened_compacted_ = false;
  std::uint64_t removed_jobs_ = 0;
  bool claims_space_ = false;
  std::function<bool()> free_space_;
  std::uint64_t reserve_bytes_ = 0;  // the disk reserve has at least this size
  std::uint64_t first_end_ms_ = k_nil;
  std::set<std::uint64_t> resumed_leases_;  // while there were inherited runs
  std::uint64_t timed_leases_end_ms_ = 0;   // of those that the previous engine has granted
  std::uint64_t check_owners_at_ms_ = 0;
  LeaseProbe lease_probe_ = system_lease_probe(writer_.owner().root());
  bool expects_local_leases_ = false;
  Outcome crash_outcome_ = Outcome::interrupted;
  std::uint64_t longest_lease_ms_ = 0;  // as stored
  std::uint64_t elapsed_ms_ = 0;
  std::uint64_t last_clock_ms_ = 0;
  std::uint64_t absent_ms_ = 0;  // of `elapsed_ms_`
  bool notices_absences_ = false;
};

// For opening a store in order to work on it, which a backlog above a budget must not prevent.
inline Budgets without_retained(Budgets budgets) {
  budgets.retained_jobs = budgets.retained_bytes = budgets.retained_nodes = k_no_limit;
  return budgets;
}

// The definition as canonical bytes. ErrorCode::invalid_argument, reason `invalid_definition`.
Result<Bytes> encode_job_definition(const JobDefinition& definition,
                                    const Predecessors& after = {});
// A job as a program sees it.
JobInfo job_info(const Job& job, const DefinitionView& definition);
inline JobInfo job_info(const JobCopy& from) {
  return job_info(from.job, decode_definition(from.definition).value());
}

}  // namespace varve::tay
