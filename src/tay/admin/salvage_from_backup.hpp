// SPDX-License-Identifier: MIT OR Apache-2.0
// What the salvage of a Store v2 takes from a backup of an earlier epoch. A compaction has
// rewritten the files since, so no byte can be filled, but the backup still has the jobs.
//
//   1. The base is sorted by job id, so the intact snapshots around a hole bound the lost ids.
//      In a checkpoint, the index names them.
//   2. Take the newest intact backup of this store that the surviving jobs do not contradict.
//   3. Take its jobs within those bounds, and replay their surviving records over them. Where the
//      records between the backup and the compaction are needed for that, only an end is applied.
//   4. Take the results that completed jobs have lost.
//
// A job that has not ended may have run, and even expired, between the backup and the compaction.
// The caller must therefore hold it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tay/admin/index_loss.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/job_values.hpp"
#include "tay/read/v2_root.hpp"
#include "varve/salvage.hpp"

namespace varve::tay {

struct BackupJob {
  Job job;  // after its surviving records
  Bytes definition;
  std::string queue_key;
  std::string worker_key;
  Bytes result;  // empty if it has none
  std::uint64_t result_at = 0;
  bool is_lost = true;  // otherwise the store has the job, and has lost only its result
  bool is_from_older_epoch = false;  // of the store itself; see older_epoch_jobs.hpp
};

// The job with this index in a backup's examination.
BackupJob backup_job_of(const Examination& saved, std::uint32_t index, const JobValues& values);

struct BackupJobs {
  std::string from;  // the backup's store; empty if there is none
  std::map<Id, BackupJob> jobs;
  std::vector<SegmentPlace> replayed;  // the store's records that went into them
  std::uint64_t lost_records = 0;      // how many lost records they are known to replace or name
  LostNames lost_names;                // these are never taken
};

using TakeJobValues =
    std::function<Result<void>(std::uint32_t index, ByteSpan definition, ByteSpan result)>;

// `found` is the examination of `snapshot`. The result is empty unless the request names copies
// and the base or `index` has a loss. A copy that cannot be read is passed over; errors are those
// of reading the store.
Result<BackupJobs> find_jobs_in_backups(io::FileSystem& files, const Snapshot& snapshot,
                                        const Examination& found,
                                        const std::optional<IndexLoss>& index,
                                        const SalvageRequest& request, const Budgets& budgets);

// Adds them to the state. Their values are not in the store's files, so only
// for_each_salvaged_job() can read that state.
void add_backup_jobs(const BackupJobs& recovered, Examination& found);

// As for_each_job() on a state that has been given `recovered`, with every job taken.
Result<void> for_each_salvaged_job(const Snapshot& snapshot, const Examination& found,
                                   const BackupJobs& recovered,
                                   std::span<const std::uint32_t> order, const TakeJobValues& take);

// The manifest of the newest copy of this store, among those that the request names.
std::optional<Manifest> find_manifest_in_backups(io::FileSystem& files, const Snapshot& snapshot,
                                                 const SalvageRequest& request);

}  // namespace varve::tay
