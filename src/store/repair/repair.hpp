// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve repair` over any table of formats (varve/repair.hpp).
//
//   1. Complete a swap that was killed, find the store, and keep writers out from then on.
//   2. Find its backups (repair_backups.hpp).
//   3. Make a dry run of a salvage that fills from them. If that finds nothing, verify the store in
//      full and compare it with the newest backup; a healthy store ends here.
//   4. Gather the other ways (repair_ways.hpp), and let the planner choose (model/repair_plan.hpp).
//      way_search.hpp does both of these steps.
//   5. Get the consent that the plan needs (chosen_repair.hpp).
//   6. Carry it out, as `recover`, `salvage --replace` or `restore --replace` would, and check the
//      result.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "varve/repair.hpp"
#include "varve/store.hpp"

namespace varve::store {

// With a `format`, the store is taken for one of that format, whatever it looks like.
VARVE_NODISCARD Result<RepairReport> repair(std::span<const Format* const> formats,
                                            const std::string& path, const RepairRequest& request,
                                            std::string_view format = {});

}  // namespace varve::store
