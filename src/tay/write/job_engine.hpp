// SPDX-License-Identifier: MIT OR Apache-2.0
// The live producer (section 15): decides events by the rules of replay, puts them into the log and
// applies them. One thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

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
  Job job;
  ByteSpan definition;
  std::string_view queue_key;
  std::string_view worker_key;
  std::shared_ptr<const JobTable> table;  // owns what the views point to
};

// Jobs are named by their index in jobs().jobs(), which only compact() changes. What a call adds
// waits in the log until commit(); the table is ahead by as much. A call that is refused changes
// nothing. After a failed commit the table is worth nothing.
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
  // `definition`: the canonical map. The one method that any thread may call at any time.
  NewJob prepare(const Id& id, ByteSpan definition) const;
  Result<Insertion> insert(const NewJob& job);
  // The first job of the queue that may start now; what became due is made available before.
  Result<std::optional<Index>> next_ready(std::string_view queue_key);
  Result<void> start(Index job);
  // `execution`: of the run that ends.
  Result<void> finish(Index job, std::uint64_t execution, Outcome outcome, Failure failure);
  Result<void> cancel(Index job);
  Result<void> retry(Index job);
  Result<std::uint64_t> make_due_available();
  // Ends the run of every executing job (after activation, before anything else): as interrupted,
  // or with `as_failure` as an attempt whose worker died. Commits.
  Result<std::uint64_t> settle(bool as_failure);

  // From now on each run that start() begins has a deadline.
  void enforce_timeouts() { enforce_timeouts_ = true; }
  // Ends every run that is past its deadline with Outcome::timeout.
  Result<void> expire_overdue();
  // Milliseconds until next_ready() may have work for this queue or a deadline passes; 0 if that is
  // so now; nullopt if only another call can change it.
  std::optional<std::uint64_t> idle_ms(std::string_view queue_key);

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
  const Job& job(Index index) const { return jobs_->jobs()[index]; }
  const JobTable& jobs() const { return *jobs_; }
  JobCopy copy(Index index) const;
  const ReadyIndex& ready() const { return ready_; }
  LogWriter& writer() { return writer_; }
  const LogWriter& writer() const { return writer_; }

 private:
  std::uint64_t now_ms() const;
  std::uint64_t draw(std::uint64_t most) const;
  Result<void> emit(Event& event, const Job& job);
  Result<void> make_insertion(const Id& id, NewJob& out) const;
  Result<void> check_insertion(const Event& event, std::size_t payload_bytes) const;
  Result<void> check_retained(const Job& added) const;
  std::uint64_t elapsed_ms();
  void forget_deadline(const Id& id);
  void index_ready_jobs();
  std::uint64_t executing() const;

  std::shared_ptr<JobTable> jobs_;  // shared with the copies of its jobs
  EpochState epoch_;
  LogWriter writer_;
  InsertionLimits limits_;
  ReadyIndex ready_;
  Bytes payload_;  // used again
  bool enforce_timeouts_ = false;
  // Deadlines are times of elapsed_ms(), which ignores steps of the clock backwards.
  std::set<std::pair<std::uint64_t, Id>> deadlines_;
  std::map<Id, std::uint64_t> deadline_of_;
  std::uint64_t elapsed_ms_ = 0;
  std::uint64_t last_clock_ms_ = 0;
};

// The definition as canonical bytes. ErrorCode::invalid_argument, reason `invalid_definition`.
Result<Bytes> encode_job_definition(const JobDefinition& definition);
// A job as a program sees it.
JobInfo job_info(const JobCopy& from);

}  // namespace varve::tay
