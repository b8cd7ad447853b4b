// SPDX-License-Identifier: MIT OR Apache-2.0
// Times are plain integers to SQLite, so it mixes their units without complaint. This follows each
// time through a statement's bytecode, with its unit, into comparisons, date functions and results.
//
// A mismatch is refused with the working form. If the statement converts units itself, it is only a
// warning. A value that cannot be followed has no unit, and passes.
#pragma once

#include <map>

#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

using TableShapes = std::map<const sqlite3_vtab*, const TableShape*>;

struct TimeUnits {
  std::string warning;
  std::vector<std::int64_t> result_unit_us;  // by result column; 0 for one that is not a time
};

// Errors: invalid_argument.
Result<TimeUnits> check_time_units(sqlite3* connection, std::string_view statement,
                                   const TableShapes& tables);
// The same for the connection's running statements. Warnings go to SQLite's log.
Result<void> check_running_time_units(sqlite3* connection, const TableShapes& tables);

}  // namespace varve::query
