// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair means for the jobs (model/consequences.hpp). A *hole* is a place in the log where
// records are lost. For each job that has not ended in the repaired store:
//
//   the intact records of the job                      the job
//   one that is left out shows a run or its end        will run again
//   another is left out or lost                        may run again
//   none follows the last hole                         may run again
//   otherwise                                          is as it was
//
// The option `hold` puts the first two kinds on hold (queue/files/hold_file.hpp), together with the
// jobs that wait for them. A job that only records which are left out name vanishes, and so may one
// job for each lost record.
#pragma once

#include <map>
#include <optional>

#include "tay/admin/affected_jobs.hpp"
#include "tay/admin/lost_settings.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/sequence_gaps.hpp"
#include "varve/salvage.hpp"

namespace varve::tay {

struct BackupJobs;  // salvage_from_backup.hpp
struct IndexLoss;   // index_loss.hpp

// Follows one pass of a salvage. The arguments of the constructor outlive the object.
class SalvageImpact {
 public:
  SalvageImpact(const Snapshot& snapshot, const Examination& found, const SalvageRequest& request,
                const EventBudget& budget);

  // Takes the intact records of the store's current log, in order. `bridged`: the record is kept
  // although an earlier one of its job is not.
  void see(const RecordHeader& header, ByteSpan payload, bool kept, bool bridged = false);
  // Takes the lost jobs that a backup has, which outlive the object. With the option `hold` the new
  // store has them; otherwise they vanish.
  void count_backup(const BackupJobs& jobs) { backup_ = &jobs; }
  // Takes what a checkpoint's index says about the loss, which outlives the object.
  void count_index(const IndexLoss& loss);
  // Takes the schedules that only a backup has.
  void count_schedules(LostSchedules lost) { lost_schedules_ = std::move(lost); }
  // Adds the consequences and the other ways to a report that has all its ranges, and returns the
  // holds of the new store. `jobs` are those of the new store.
  Result<Holds> finish(const JobTable& jobs, bool is_renumbered, SalvageReport& report) const;

 private:
  // What is known of a job beyond the new store.
  struct Trace {
    bool is_current = false;  // its last record is kept, and follows the last hole
    bool has_run = false;     // a record that is left out shows a run or a cancellation
    std::optional<JobState> left_out = std::nullopt;  // its state after the last such record
    std::string worker = {};
    // The job's state is right, but its last start may be an earlier one than the real one. The
    // server would then take a run that was cut off for one that asked to be repeated.
    bool is_bridged = false;
  };
  void find_holes();
  void see_in_base(const RecordHeader& header);
  bool may_have_lost_schedule() const;
  std::uint64_t results_lost_from_index() const;
  bool is_from_backup(const Id& id) const;
  JobChangeSince change_since(const Id& id, const Trace& trace, bool doubts_all) const;
  // Adds to `holds` if the request has the option `hold`.
  AffectedJobs find_affected(const JobTable& jobs, bool doubts_all, Holds& holds) const;
  void offer_other_ways(bool may_hold, bool is_renumbered, SalvageReport& report) const;

  const Snapshot& snapshot_;
  const Examination& found_;
  const SalvageRequest& request_;
  bool holds_jobs_;
  EventBudget budget_;
  std::uint64_t first_change_ = 1;     // the sequence that follows the snapshots
  std::uint64_t after_last_hole_ = 0;  // among the changes; 0 without a hole there
  std::uint64_t lost_records_ = 0;
  std::uint64_t lost_base_records_ = 0;  // among those
  // A base has its schedules and gates between the last snapshot and the first result.
  std::uint64_t last_snapshot_ = 0;
  std::uint64_t first_result_ = k_u64_max;
  std::uint64_t records_between_ = 0;
  bool is_end_lost_ = false;
  bool is_end_doubtful_ = false;  // a crash explains it, but so does a loss
  bool has_left_out_schedules_ = false;
  SequenceSet seen_;
  std::map<Id, Trace> traces_;
  const BackupJobs* backup_ = nullptr;
  const IndexLoss* index_ = nullptr;
  LostSchedules lost_schedules_;
};

// Reports the files of policies and holds that cannot be read. Returns whether one is damaged,
// which keeps every job from running. An unreadable sector is an error.
Result<bool> report_side_files(const Snapshot& snapshot, FindingSink& findings,
                               bool is_quick = false);

}  // namespace varve::tay
