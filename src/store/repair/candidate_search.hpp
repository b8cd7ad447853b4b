// SPDX-License-Identifier: MIT OR Apache-2.0
// Step 4 of evidence.hpp: the least harmful repair of a damaged store that passes its checks.
#pragma once

#include "store/repair/evidence.hpp"
#include "store/repair/repair_ways.hpp"

namespace varve::store {

// Sets the candidate of `out`. If there is none, it sets what the refusal needs to say.
Result<void> plan_for_damage(RepairSubject& store, RepairWays& ways, Evidence& out);

// Whether `way` adds to `proven` only a backup's unproven copy of a side file that has a fault.
bool puts_back_side_file(const RepairWay& way, const RepairWay& proven);

}  // namespace varve::store
