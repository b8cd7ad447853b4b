// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts the rows whose validity a load changes, as it does after a change of a lexicon, and those
// that it leaves invalid.
#pragma once

#include <functional>
#include <span>

#include "database/load.hpp"

namespace varve::database {

// Runs `load`, which uses `loaded`, in the caller's transaction. Returns a message for each
// existing table that it has checked again.
Result<Database::Texts> count_validity_changes(const DatabaseLoad& loaded,
                                               std::span<const DatabaseLayout::Need> needs,
                                               const std::function<Result<void>()>& load);

// Counts the invalid rows of a table whose view hides them.
Result<InvalidTally> count_invalid_rows(Database& database, const DatabaseLayout::Table& table);

}  // namespace varve::database
