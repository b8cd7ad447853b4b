// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs the schedules of a Store v2. One thread at a time; the caller commits the engine's log.
//
// A delivery is two records: the job, whose id derives from the schedule and the due time, and then
// the schedule's next due time. After a crash between them the delivery is repeated, finds its job
// and inserts no second one. The next due time is stored, so setting the clock back repeats none.
// The id is the one that the original engine derives, so the two may also take turns.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tay/queue/engine/job_engine.hpp"
#include "tay/state/recurrence.hpp"

namespace varve::tay {

// How a declaration means its start.
struct ScheduleStart {
  // Instead of `start_at_ms`. It counts from the first declaration that had this delay.
  std::optional<std::uint64_t> delay_ms;
  bool at_once = false;  // an interval without a start is first due now
  // For a cancelled schedule with the same rule: it keeps its due time, if that is this or later.
  std::uint64_t resumes_from_ms = k_nil;
};

class Scheduler {
 public:
  // `engine` outlives the scheduler, and nothing else changes its schedules.
  explicit Scheduler(JobEngine& engine);

  // See JobStore::schedule(), cancel_schedule() and schedules(). `sent_options` is the checked map
  // of options of a client of the original engine; empty for any other caller.
  Result<ScheduleInfo> put(const std::string& id, const ScheduleDefinition& definition,
                           const ScheduleStart& start = {}, const JobTerms& terms = {},
                           ByteSpan sent_options = {});
  Result<ScheduleInfo> find(const std::string& id) const;
  Result<ScheduleInfo> cancel(const std::string& id);
  std::vector<ScheduleInfo> list() const;
  // Of its jobs.
  JobTerms terms_of(const std::string& id) const;

  // Inserts the jobs that are due. A delivery that is refused stays due and is tried again.
  void run_due();
  // Milliseconds until run_due() may have work; unset if no schedule is active.
  std::optional<std::uint64_t> idle_ms() const;
  // Appends a sentence for each schedule whose problem or warning was not reported yet.
  void report_problems(std::vector<std::string>& sentences);

 private:
  struct Entry {
    ScheduleDefinition definition;
    Bytes job;                       // the canonical definition of its jobs
    std::optional<Recurrence> rule;  // unset if this build or machine cannot run it
    std::string problem;
    std::string reported;  // `problem` at the last report
    bool warned = false;
    std::set<JobId> lingering;  // its jobs that have ended, but may still run on a worker
  };

  static Result<void> prepare(Entry& entry, bool is_stored);
  const Schedule& stored(const std::string& id) const;
  ScheduleInfo info(const std::string& id) const;
  Result<void> record(Schema2Type type, const std::string& id, std::uint64_t at, Json fields);
  // The id of the job for the stored due time; that job may exist.
  JobId due_job_id(const std::string& id, const Entry& entry, std::uint64_t now) const;
  Result<void> insert_job(const std::string& id, const Entry& entry, const JobId& job_id);
  // False if the due time has to wait for an earlier job.
  Result<bool> deliver(const std::string& id, Entry& entry, std::uint64_t now);
  // Whether a schedule with this start would have the stored next due time.
  bool has_start(const std::string& id, const Entry& entry, std::uint64_t start_at,
                 std::uint64_t tolerance_ms) const;
  // Whether `start_at` differs from the start declared before only by the time that has passed.
  bool follows_clock(const std::string& id, const Entry& entry, std::uint64_t start_at) const;
  void note_start(const std::string& id, std::optional<std::uint64_t> start_at);
  Result<void> follow_start(const std::string& id, const Entry& entry,
                            std::optional<std::uint64_t> start_at,
                            std::optional<std::uint64_t> delay_ms);
  Result<void> move_next(const std::string& id, std::uint64_t next, std::uint64_t registered_at);
  Result<void> rewind(const std::string& id, const Entry& entry, std::uint64_t now);

  JobEngine& engine_;
  std::map<std::string, Entry> entries_;  // one for each schedule of the engine
  std::uint64_t checked_at_ = k_nil;      // the time of the last pass over all of them
  std::uint64_t check_at_ = 0;            // the time of the next; k_nil if none is active
  bool has_problems_to_report_ = true;
};

}  // namespace varve::tay
