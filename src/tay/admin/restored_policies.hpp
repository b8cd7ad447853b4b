// SPDX-License-Identifier: MIT OR Apache-2.0
// A restore brings back the policies of its backup, and names each setting that this changes.
#pragma once

#include "engine/backup/intent.hpp"

namespace varve::tay {

const model::IntentRules& intent_rules();

}  // namespace varve::tay
