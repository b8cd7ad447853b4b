// SPDX-License-Identifier: MIT OR Apache-2.0
// The live producer (section 15): decides events by the rules of replay, puts them into the log and
// applies them. One thread at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "io/disk_reserve.hpp"
#include "tay/state/ready_index.hpp"
#include "tay/write/log_writer.hpp"
#include "varve/tay_job.hpp"

namespace varve::tay {

// A job to insert, made ready without a look at the others, so that many threads can do it at once.
struct NewJob {
  ByteSpan definition;   // the canonical map; the caller's
  Bytes payload;         // of its event
  Event event;           // looks into the payload
  Result<void> refusal;  // why there can be no such job, if so
};

// A job as it was at one moment. The views stay valid whatever happens to the engine.
struct JobCopy {
  Job job;  // with `execution` as JobInfo has it
  ByteSpan definition;
  std::string_view queue_key;
  std::string_view worker_key;
  std::shared_ptr<const JobTable> table;  // owns what the views point to
};

// The shorter of two waits, where unset means for ever.
inline std::optional<std::uint64_t> sooner(std::optional<std::uint64_t> a,
                                           std::optional<std::uint64_t> b) {
  return a && b ? std::min(a, b) : a ? a : b;
}

// Jobs are named by their index in jobs().jobs(), which only compact() and with_space() change.
// What a call adds waits in the log until commit(); the table is ahead by as much. A call that is
// refused changes nothing. After a failed commit the table is worth nothing.
class JobEngine {
 public:
  using Index = std::uint32_t;

  // `jobs` keeps definitions and is what replaying the log gave.
  JobEngine(JobTable jobs, LogWriter writer, const InsertionLimits& limits,
            EpochState epoch = EpochState());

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
  // The first available job, of any queue, that has one of these worker keys.
  std::optional<Index> first_ready_for(const std::set<std::string>& workers);
  // With `timed`, the run has a deadline even without enforce_timeouts().
  Result<void> start(Index job, bool timed = false);
  // `execution`, here and below: as in JobInfo.
  bool is_current_run(Index job, std::uint64_t execution) const;
  Result<void> finish(Index job, std::uint64_t execution, Outcome outcome, Failure failure);
  // A successful finish and its result, one encoded value, in one record.
  Result<void> complete(Index job, std::uint64_t execution, ByteSpan result);
  // See JobStore::result().
  Result<std::string> result_json(Index job) const;
  // result_json() adds this to its error, for the latest failures and until the store is closed.
  void remember_failure(const Id& id, std::string reason);
  Result<void> cancel(Index job);
  Result<void> retry(Index job);
  Result<std::uint64_t> make_due_available();
  // Ends the run of every executing job (after activation, before anything else): as interrupted,
  // or with `as_failure` as an attempt whose worker died. Commits.
  Result<void> settle(bool as_failure);

  // From now on each run that start() begins has a deadline.
  void enforce_timeouts() { enforce_timeouts_ = true; }
  // Ends every run that is past its deadline with Outcome::timeout.
  Result<void> expire_overdue();
  // Milliseconds until next_ready() may have work for this queue or a deadline passes; 0 if that is
  // so now; nullopt if only another call can change it.
  std::optional<std::uint64_t> idle_ms(std::string_view queue_key);
  // The same without the jobs that are available already.
  std::optional<std::uint64_t> idle_ms();
  // Milliseconds of a clock that cannot be set.
  std::uint64_t elapsed_ms();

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
  Result<RecordPlace> take(const Event& event, ByteSpan payload);
  // Store v2: the same for a schedule's record or a result, decoded from `payload`.
  Result<RecordPlace> take(const Schema2Record& record, ByteSpan payload);
  // Store v2: the availability order that take() gives this event; 0 for none.
  std::uint64_t order_for(const Event& event) const;

  // See LogWriter::compact(). The tables must keep definitions and results.
  Result<Compaction> compact(std::optional<std::chrono::minutes> retention);

  Result<std::optional<Index>> find(const Id& id) const;
  // The same, but a missing job is the error `unknown_job`.
  Result<Index> require(const Id& id) const;
  // Of the job's definition; unset if it has none, or there is no such job.
  std::optional<std::uint64_t> scheduled_at_ms(const Id& id) const;
  // ErrorCode::unsupported for a Store v1, which cannot store `what`.
  Result<void> require_store_v2(std::string_view what) const;
  const EpochState& epoch() const { return epoch_; }
  const Job& job(Index index) const { return jobs_->jobs()[index]; }
  const JobTable& jobs() const { return *jobs_; }
  JobCopy copy(Index index) const;
  const ReadyIndex& ready() const { return ready_; }
  LogWriter& writer() { return writer_; }
  const LogWriter& writer() const { return writer_; }

 private:
  std::uint64_t run_name(const Job& job) const;
  Result<void> claim_space(const RecordPlace& place, bool is_new_job);
  std::uint64_t compaction_reserve_bytes() const;
  Result<void> check_run(Index job, std::uint64_t execution) const;
  std::uint64_t draw(std::uint64_t most) const;
  Result<void> emit(Event& event, const Job& job);
  Result<void> make_insertion(const Id& id, NewJob& out) const;
  Result<void> check_history(std::size_t payload_bytes) const;
  Result<void> check_retained(const Job& added) const;
  void forget_deadline(const Id& id);
  void index_jobs();
  void note_expiry();
  std::uint64_t executing() const;

  std::shared_ptr<JobTable> jobs_;  // shared with the copies of its jobs
  EpochState epoch_;
  LogWriter writer_;
  InsertionLimits limits_;
  ReadyIndex ready_;
  Bytes payload_;  // used again
  bool enforce_timeouts_ = false;
  // The jobs whose id no earlier job can have had, sorted. Unset: all, since none has expired.
  std::optional<std::vector<Id>> first_uses_;
  std::deque<std::pair<Id, std::string>> failure_reasons_;  // the latest first
  bool claims_space_ = false;
  std::function<bool()> free_space_;
  std::uint64_t reserve_bytes_ = 0;  // the disk reserve has at least this size
  std::uint64_t first_end_ms_ = k_nil;
  // Deadlines are times of elapsed_ms().
  std::set<std::pair<std::uint64_t, Id>> deadlines_;
  std::map<Id, std::uint64_t> deadline_of_;
  std::uint64_t elapsed_ms_ = 0;
  std::uint64_t last_clock_ms_ = 0;
};

// For opening a store in order to work on it, which a backlog above a budget must not prevent.
inline Budgets without_retained(Budgets budgets) {
  budgets.retained_jobs = budgets.retained_bytes = budgets.retained_nodes = k_no_limit;
  return budgets;
}

// The definition as canonical bytes. ErrorCode::invalid_argument, reason `invalid_definition`.
Result<Bytes> encode_job_definition(const JobDefinition& definition);
// A job as a program sees it.
JobInfo job_info(const JobCopy& from);

}  // namespace varve::tay
