// SPDX-License-Identifier: MIT OR Apache-2.0
// The repair of an intact queue that was rolled back or created again, and has accepted jobs since.
// A restore would drop those, so its salvage takes the backup's other jobs instead. Only the
// operator knows whether the rollback was intended, so no plan does this without the option.
#pragma once

#include <optional>
#include <string>

#include "store/repair/chosen_repair.hpp"

namespace varve::store {

// Of a queue's repair: the backup.
inline constexpr const char* k_jobs_from_option = "jobs-from";

// For a request with that option. Sets the backups of `store`. The plan has no method if the queue
// lacks nothing.
Result<void> plan_joined_jobs(RepairSubject& store, RepairPlan& plan);

// The command that does this, if it would work, and if a restore of the store at `backup` would
// drop jobs.
std::optional<std::string> command_to_join_jobs(const RepairSubject& store,
                                                const std::string& backup);

}  // namespace varve::store
