// SPDX-License-Identifier: MIT OR Apache-2.0
// The tables that a feed has left behind, because its --prefix was changed or omitted.
//
// Two archives of one server have the same cursors, so a feed names its archive in varve_columns,
// in a row that belongs to no table. An archive has only one feed at a time, so nothing keeps the
// tables of another prefix that still name this archive.
#pragma once

#include <string>
#include <vector>

#include "database/interface/options.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

// Both run in the caller's transaction, after DatabaseLayout::prepare().
Result<void> mark_archive(Database& database, const DatabaseOptions& options);
// One warning for each such prefix. Only reads.
Result<std::vector<std::string>> abandoned_prefix_warnings(Database& database,
                                                           const DatabaseOptions& options);

}  // namespace varve::database
