// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "engine/catalogue_check.hpp"

namespace varve::tay {

// The format's model::ExplainDifferences.
Result<void> explain_backup_differences(model::ChangedBackup& backup);

}  // namespace varve::tay
