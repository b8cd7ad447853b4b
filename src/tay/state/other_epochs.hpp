// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides which of the epochs that CURRENT does not name may be removed. An interrupted compaction
// leaves one that holds nothing new. Copying an older backup over a store leaves one that holds the
// only copy of every job since.
//
//   the other epoch                       is obsolete if
//   the source of the current one         it has no record past the frontier that was compacted
//   compacted from the current one        the current one has all its jobs, and its tail is a copy
//                                         of the records before the frontier
//   any other                             it has no records
//
// An epoch with an index (release 2.0) may point into any older epoch. Those are then part of it,
// and go only with it.
#pragma once

#include <string>
#include <vector>

#include "tay/read/v2_root.hpp"
#include "tay/state/job_table.hpp"

namespace varve::tay {

struct CurrentEpoch {
  const Manifest& manifest;
  const JobTable& jobs;
  std::uint64_t records = 0;
};

// Names in epochs/, in order.
struct OtherEpochs {
  std::vector<std::string> obsolete;  // including abandoned candidates
  std::vector<std::string> indexed;   // needed for as long as the current epoch is
  std::vector<std::string> kept;      // including those that cannot be read
};

Result<OtherEpochs> judge_other_epochs(const io::Directory& epochs, const CurrentEpoch& current,
                                       const Budgets& budgets);

// The warning `orphan-epoch` about a kept epoch.
Finding kept_epoch_finding(const std::string& name);

}  // namespace varve::tay
