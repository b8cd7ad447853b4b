// SPDX-License-Identifier: MIT OR Apache-2.0
// All that a repair reads before it decides (decision.hpp). Each fact is read only if it can
// matter.
//
//   1. List the backups, and what has happened to the store since each (repair_backups.hpp).
//   2. Make a dry run of a salvage that fills from them.
//   3. If that finds nothing, verify the store in full, and compare it with the newest backup.
//   4. Otherwise take the least harmful candidate that passes its checks (candidate_search.hpp).
//   5. Add what follows from any of them (chosen_repair.hpp).
#pragma once

#include <optional>
#include <string>

#include "store/repair/chosen_repair.hpp"
#include "store/repair/decision.hpp"
#include "store/repair/repair_subject.hpp"

namespace varve::store {

struct Evidence {
  Situation situation;
  RepairPlan candidate;  // whose method is that of the situation
  // For the message of a refusal.
  std::optional<Error> obstacle;  // why no salvage works
  std::string other_backup;       // that the operator may want to restore; may be empty
  std::string newer_backup;       // with data of a later release that the store does not show
};

// Sets the backups of `store`, and changes no file. A failed system call is an error, unless it
// concerns only one backup, which is then named and passed over.
Result<Evidence> gather(RepairSubject& store);

}  // namespace varve::store
