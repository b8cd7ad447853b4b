// SPDX-License-Identifier: MIT OR Apache-2.0
// One compaction of a Store v2 (section 21), while its engine continues to work.
//
//   step                                           lock       after a failure or crash
//   1. freeze the state, select the jobs to keep   in parts   nothing has changed
//   2. remove obsolete epochs                      no         the old epoch is current
//   3. write the frozen state as a base, verify    in parts   the same; the writer continues in it
//   4. copy the records since step 1 as the tail   no         the same
//   5. copy the last of them, write the manifest   yes        the same
//      replace CURRENT, sync the root                         either is current; writer poisoned
//   6. point the jobs to the new epoch, and drop   in parts   the new epoch is current
//      the expired ones and their errors
//   7. remove the old epoch                        no         the next compaction finishes this
//
// Freezing copies no table: the engine saves a job before its first change. A compaction thus needs
// 12 bytes per job and result. The old epoch is not sealed, so a full disk cannot tear it. Any
// other epoch with records of its own stays (state/other_epochs.hpp).
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "io/writer_guard.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

struct CompactionRequest {
  std::optional<std::chrono::minutes> retention;  // replaces the store's
  bool dry_run = false;
  // Abandoned if the jobs in memory no longer match the log. May be null.
  io::WriterGuard* guard = nullptr;
  // Nobody asked for it, so a lack of memory is an error instead of an exception.
  bool automatic = false;
};

struct CompactionReport {
  Compaction totals;
  Manifest manifest;
  // Names in epochs/.
  std::vector<std::string> removed;  // the replaced epoch first
  std::vector<std::string> left;     // were to be removed, but that failed
  std::vector<std::string> kept;
};

// One at a time per engine, which the caller has to itself. Uses the disk reserve if it must. It
// has interruption points in steps 1 to 4.
Result<CompactionReport> compact_jobs(JobEngine& engine, const CompactionRequest& request);

// Takes the engine's lock, and lends the engine to a step.
using LendEngine = std::function<void(const std::function<void(JobEngine&)>& step)>;
// The same while other threads use the engine. On a nearly full disk it keeps the lock throughout.
Result<CompactionReport> compact_shared_jobs(const LendEngine& lend,
                                             const CompactionRequest& request);

}  // namespace varve::tay
