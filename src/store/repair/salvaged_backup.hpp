// SPDX-License-Identifier: MIT OR Apache-2.0
// If a store is gone, its newest backup is the only copy of a day's records, even if that backup
// has since been damaged. So the planner treats it as the store: it is filled from the older
// backups, and the salvage of any remaining damage is ranked against the restore of the next one.
#pragma once

#include <optional>
#include <vector>

#include "engine/replace/salvage_trial.hpp"
#include "store/repair/repair_subject.hpp"

namespace varve::store {

struct SalvagedBackup {
  model::SalvageTrial trial;              // for RestoreRequest::salvage
  std::vector<Consequence> consequences;  // of that salvage and of the restore
};

// `backup` is an element of `store.backups`, and is only read. Nullopt if an older backup does less
// harm, if a salvage finds no damage, or if it would take anything that is unproven or invented.
Result<std::optional<SalvagedBackup>> salvage_backup(const RepairSubject& store,
                                                     const StoreBackup& backup);

}  // namespace varve::store
