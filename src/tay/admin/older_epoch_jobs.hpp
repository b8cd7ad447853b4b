// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs and results that a checkpoint has lost, but that its older epochs still have. Only the
// index distinguishes their live records from dead ones, and it may be the damaged part. So they
// serve as a backup does (salvage_from_backup.hpp): the latest snapshot of a lost job is a state
// that it once had, and the caller must hold the job unless it has ended.
#pragma once

#include <optional>

#include "tay/admin/salvage_from_backup.hpp"

namespace varve::tay {

// Adds them to `out`, unless that has the same state of the job, or a later one. Errors are those
// of reading the store.
Result<void> find_jobs_in_older_epochs(const Snapshot& snapshot, const Examination& found,
                                       const std::optional<IndexLoss>& index,
                                       const EventBudget& budget, BackupJobs& out);

}  // namespace varve::tay
