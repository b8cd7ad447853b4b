// SPDX-License-Identifier: MIT OR Apache-2.0
// What a plan says about backups that have more than the repaired store, or that may not be wanted.
#pragma once

#include <optional>

#include "store/repair/chosen_repair.hpp"

namespace varve::store {

// Whether the store, as the plan leaves it, still lacks records of `backup`. Nullopt if damage
// hides the answer.
std::optional<bool> plan_lacks_records_of(const RepairSubject& store, const RepairPlan& plan,
                                          const StoreBackup& backup);

// A verified backup that shows that `backup` may be of another store with this path, or null.
const StoreBackup* rival_of(const RepairSubject& store, const StoreBackup& backup);

// `history` is that of the store.
Result<void> warn_of_backups(const RepairSubject& store, const model::StoreHistory& history,
                             RepairPlan& plan);

}  // namespace varve::store
