// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "engine/catalogue_check.hpp"
#include "engine/succession.hpp"

namespace varve::kladde {

// The format's model::ExplainDifferences.
Result<void> explain_backup_differences(model::ChangedBackup& backup);
// A file's epoch and its count of records only grow, and a page never changes under its epoch. A
// later copy that breaks one of these rules has another history.
Result<model::Succession> compare_copies(const model::CopyPair& pair);

}  // namespace varve::kladde
