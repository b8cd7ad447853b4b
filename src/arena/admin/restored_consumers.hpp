// SPDX-License-Identifier: MIT OR Apache-2.0
// A restore keeps the consumers that are newer than its backup. Otherwise the writer would drop
// records that they have not taken, and each would then begin again without an error.
#pragma once

#include "engine/backup/intent.hpp"

namespace varve::arena {

const model::IntentRules& intent_rules();

}  // namespace varve::arena
