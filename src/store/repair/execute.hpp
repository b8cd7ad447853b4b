// SPDX-License-Identifier: MIT OR Apache-2.0
// Carries out the steps of a plan, and checks the result.
#pragma once

#include "store/repair/chosen_repair.hpp"
#include "store/repair/repair_subject.hpp"

namespace varve::store {

// Adds what only the result shows to the plan's report. The store is no longer held afterwards.
Result<void> execute(RepairSubject& store, RepairPlan& plan);

}  // namespace varve::store
