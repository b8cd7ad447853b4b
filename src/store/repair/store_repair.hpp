// SPDX-License-Identifier: MIT OR Apache-2.0
// Steps 2 to 5 of repair.hpp, for one store of a known format.
#pragma once

#include <span>
#include <string>

#include "store/repair/chosen_repair.hpp"
#include "store/repair/error_watch.hpp"
#include "store/repair/repair_subject.hpp"
#include "varve/repair.hpp"
#include "varve/store.hpp"

namespace varve::store {

// Steps 2 and 3 for the store that the user has named `path`. It stays held.
Result<RepairPlan> plan_repair(RepairSubject& store, const std::string& path);

// `request.files` is ignored. Errors: see varve::repair().
Result<RepairReport> repair_store(std::span<const Format* const> formats, const Format& format,
                                  ErrorWatch& files, const std::string& path,
                                  const RepairRequest& request);

}  // namespace varve::store
