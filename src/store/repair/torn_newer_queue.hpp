// SPDX-License-Identifier: MIT OR Apache-2.0
// The one repair of a store with data of a later release. The engines of the other formats remove
// an unfinished write by themselves, but Tay refuses a torn queue, so nothing else would open it.
#pragma once

#include "store/repair/chosen_repair.hpp"

namespace varve::store {

// Whether the store's log lacks a part of its newest good backup, which may have newer data.
Result<bool> is_shorter_than_backup(const RepairSubject& store);

// Plans the salvage that removes only that write. False, with `plan` unchanged, if the store is not
// a queue, has any other fault, or is shorter than its newest backup.
Result<bool> plan_torn_newer_queue(const RepairSubject& store, RepairPlan& plan);

}  // namespace varve::store
