// SPDX-License-Identifier: MIT OR Apache-2.0
// The tables that a feed would leave behind, because its --prefix was changed or omitted.
//
// Two archives of one server have the same cursors, so a feed names its archive in varve_columns,
// in a row that belongs to no table. An archive has only one feed at a time, so nothing keeps the
// tables of another prefix that still name this archive.
#pragma once

#include "database/interface/options.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

// Both run in the caller's transaction, after DatabaseLayout::prepare().
Result<void> mark_archive(Database& database, const DatabaseOptions& options);
// Only reads. Errors: invalid_argument if there are such tables, since their views would keep
// showing deleted records.
Result<void> refuse_abandoned_prefix(Database& database, const DatabaseOptions& options);

}  // namespace varve::database
