// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the accounts that write although the database hides them as deactivated. A relay can
// correct that status without an event, and only the account's own server then knows.
#pragma once

#include "database/interface/archive_keeper.hpp"
#include "database/rows/writer.hpp"

namespace varve::database {

// Tells the keeper of those among the writers of `changes`, which the caller's transaction has
// applied. It costs at most one lookup for each write.
Result<void> report_deactivated_writers(Database& database, const DatabaseLayout& layout,
                                        const PendingChanges& changes, ArchiveKeeper& keeper);

}  // namespace varve::database
