// SPDX-License-Identifier: MIT OR Apache-2.0
// The schedules and policies that a backup has and a repaired queue lacks. An operator may have
// ended them since, so a repair restores none. It names each, with the command that does.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tay/read/examine.hpp"
#include "varve/consequence.hpp"
#include "varve/salvage.hpp"
#include "varve/tay_policy.hpp"

namespace varve::tay {

struct LostSchedules {
  std::set<std::string> ids = {};
  std::string from = {};  // the queue in which they are active
};

// The ids of the active schedules among `saved` that `kept` does not have in any state.
std::set<std::string> schedules_only_in(const Schedules& saved, const Schedules& kept);

// Compares the schedules that a salvage of `store` keeps with those of its newest intact backup
// among the copies of `request`. A copy that cannot be read is skipped.
LostSchedules find_lost_schedules(io::FileSystem& files, const Snapshot& store,
                                  const Schedules& kept, const SalvageRequest& request,
                                  const Budgets& budgets);

// `lost` has at least one id.
Consequence consequence_of_lost(const LostSchedules& lost);

// The fields of the request `schedule` that declares the schedule `id` of the queue or backup at
// `from`. No due time before `now_ms` gets a job. ErrorCode::invalid_argument if there is no such
// schedule.
Result<Json> request_for_saved_schedule(io::FileSystem& files, const std::string& from,
                                        const std::string& id, std::uint64_t now_ms,
                                        const Budgets& budgets);

// One line for a shell, which gives `queue` this policy.
std::string commands_for_policy(std::string_view queue, const QueuePolicy& policy);

// See IntentRules::lacking.
std::vector<Consequence> lacking_policies(const io::Directory& backup, const io::Directory& store);

}  // namespace varve::tay
