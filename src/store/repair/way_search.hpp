// SPDX-License-Identifier: MIT OR Apache-2.0
// Steps 3 and 4 of repair.hpp: tries the ways in the planner's order, until one passes its checks.
#pragma once

#include "store/repair/chosen_repair.hpp"
#include "store/repair/repair_subject.hpp"

namespace varve::store {

// Sets the plan's verdict and way; the method stays `none` for a healthy store. It changes no file.
// Errors: see varve::repair().
Result<void> find_way(RepairSubject& store, RepairPlan& plan);

}  // namespace varve::store
