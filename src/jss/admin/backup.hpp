// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "engine/backup/catalogue_check.hpp"

namespace varve::jss {

// The format's model::ExplainDifferences.
Result<void> explain_backup_differences(model::ChangedBackup& backup);

}  // namespace varve::jss
