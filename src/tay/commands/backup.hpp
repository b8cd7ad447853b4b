// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "engine/catalogue_check.hpp"
#include "engine/succession.hpp"

namespace varve::tay {

// The format's model::ExplainDifferences.
Result<void> explain_backup_differences(model::ChangedBackup& backup);
// Compares two epochs by their jobs. Each job of the earlier one must be in the later one, at least
// as far along, unless it can have ended and expired meanwhile.
Result<model::Succession> compare_copies(const model::CopyPair& pair);

}  // namespace varve::tay
