// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs the schedules of a Store v2. One thread at a time; the caller commits the engine's log.
//
// A delivery is two records: the job, whose id derives from the schedule and the due time, and then
// the schedule's next due time. After a crash between them the delivery is repeated, finds its job
// and inserts no second one. The next due time is stored, so setting the clock back repeats none.
// A job that catches up stands for the latest due time, and leaves the earlier ids unused.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tay/queue/job_engine.hpp"
#include "tay/state/recurrence.hpp"

namespace varve::tay {

class Scheduler {
 public:
  // `engine` outlives the scheduler, and nothing else changes its schedules.
  explicit Scheduler(JobEngine& engine);

  // See JobStore::schedule(), cancel_schedule() and schedules().
  Result<ScheduleInfo> put(const std::string& id, const ScheduleDefinition& definition);
  Result<ScheduleInfo> cancel(const std::string& id);
  std::vector<ScheduleInfo> list() const;

  // Inserts the jobs that are due. A delivery that is refused stays due and is tried again.
  void run_due();
  // Milliseconds until run_due() may have work; unset if no schedule is active.
  std::optional<std::uint64_t> idle_ms() const;
  // Appends a sentence for each schedule whose problem was not reported yet.
  void report_problems(std::vector<std::string>& sentences);

 private:
  struct Entry {
    ScheduleDefinition definition;
    Bytes job;                       // the canonical definition of its jobs
    std::optional<Recurrence> rule;  // unset if this build or machine cannot run it
    std::string problem;
    std::string reported;  // `problem` at the last report
  };

  static Result<void> prepare(Entry& entry);
  const Schedule& stored(const std::string& id) const;
  ScheduleInfo info(const std::string& id) const;
  Result<void> record(Schema2Type type, const std::string& id, std::uint64_t at, Json fields);
  // False if the due time has to wait for an earlier job.
  Result<bool> deliver(const std::string& id, Entry& entry, std::uint64_t now);
  Result<void> rewind(const std::string& id, const Entry& entry, std::uint64_t now);

  JobEngine& engine_;
  std::map<std::string, Entry> entries_;  // one for each schedule of the engine
  std::uint64_t checked_at_ = k_nil;      // the time of the last pass over all of them
  std::uint64_t check_at_ = 0;            // the time of the next; k_nil if none is active
  bool has_problems_to_report_ = true;
};

}  // namespace varve::tay
