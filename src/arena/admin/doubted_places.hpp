// SPDX-License-Identifier: MIT OR Apache-2.0
// An unproven fill may put the records of another history under numbers that a consumer has taken.
// The CRC of its last record cannot rule that out, because records repeat. So each consumer that is
// past the first unproven record goes back to it, by the same fence as after a recovery.
#pragma once

#include <span>

#include "arena/read/store_map.hpp"
#include "engine/fill/fill_rules.hpp"

namespace varve::arena {

// `filled` is the map of the log with the offers that were `taken`.
Result<model::Amendments> rewind_past_unproven(const StoreMap& filled,
                                               std::span<const model::Offer> taken);

}  // namespace varve::arena
