// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts the rows whose validity a load changes, as it does after a change of a lexicon.
#pragma once

#include <functional>
#include <span>

#include "exports/database/session.hpp"

namespace varve::exports {

// Runs `load` in the caller's transaction, and returns a message for each existing table that it
// has checked again.
Result<Database::Texts> count_validity_changes(DatabaseSession& session,
                                               std::span<const DatabaseLayout::Need> needs,
                                               const std::function<Result<void>()>& load);

}  // namespace varve::exports
