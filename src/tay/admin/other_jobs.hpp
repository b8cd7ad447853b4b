// SPDX-License-Identifier: MIT OR Apache-2.0
// Joins the jobs of a backup with those of an intact queue that has another history, as after a
// rollback. A job is known by its id, and by the time of its insertion.
//
//   the queue's job      the backup's job                             the joined queue has
//   is missing           has ended, and the retention has passed      neither
//   is missing           is any other                                 the backup's
//   has not ended        has got further, or can never run again      the backup's
//   has not ended        is another with that id, and has started     its own, held
//   is any other                                                      its own
//
// A job from the backup may have run after the backup was made, so it is held unless it has ended.
// So is each job that the queue already had at that time, if the backup supplies any.
// Schedules and policies may have been removed on purpose, so the differences are only named.
#pragma once

#include <string>
#include <vector>

#include "tay/admin/salvage_from_backup.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "varve/consequence.hpp"

namespace varve::tay {

// Of a salvage: the path of the backup's store.
inline constexpr const char* k_jobs_from_option = "jobs-from";

struct OtherJobs {
  Holds holds;  // all of the joined queue
  std::vector<Consequence> consequences;
};

// `found` is the examination of the Store v2 `snapshot`. It gets the jobs, as by add_backup_jobs(),
// and `taken` gets their values. ErrorCode::damaged unless both queues are intact, apart from an
// unfinished write in the backup; ErrorCode::invalid_argument if the backup is a Store v1.
Result<OtherJobs> join_other_jobs(io::FileSystem& files, const Snapshot& snapshot,
                                  const std::string& backup, const ExamineRequest& reading,
                                  Examination& found, BackupJobs& taken);

}  // namespace varve::tay
