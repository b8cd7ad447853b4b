// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve repair` over any table of formats (varve/repair.hpp).
//
//   1. Complete a swap that was killed, find the store, and keep writers out from then on.
//   2. Gather the evidence (evidence.hpp). Nothing else reads the store before it is changed.
//   3. Decide on a list of steps, or on a refusal (decision.hpp). A dry run ends here.
//   4. Get the consent that the plan needs.
//   5. Execute the steps, and check the result (execute.hpp).
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "varve/repair.hpp"
#include "varve/store.hpp"

namespace varve::store {

// With a `format`, the store is taken for one of that format, whatever it looks like.
Result<RepairReport> repair(std::span<const Format* const> formats, const std::string& path,
                            const RepairRequest& request, std::string_view format = {});

}  // namespace varve::store
