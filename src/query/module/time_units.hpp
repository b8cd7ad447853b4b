// SPDX-License-Identifier: MIT OR Apache-2.0
// Times are plain integers to SQLite, so it mixes their units without complaint. This follows each
// time through a statement's bytecode, with its unit, into comparisons, date functions and results.
//
// The same pass follows dates that are written as text, and numbers that become text.
//
// A mismatch is refused with the working form. If the statement converts units itself, it is only a
// warning. A value that cannot be followed has no unit, and passes.
#pragma once

#include <map>
#include <set>

#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

using TableShapes = std::map<const sqlite3_vtab*, const TableShape*>;

// Constants from this value on are *marks*: a caller puts them into a statement to learn their use.
inline constexpr double k_first_mark = 7'654'321'000;

struct StatementTrace {
  struct ResultTime {
    std::int64_t unit_us = 0;  // 0 for a column that is not a time
    bool unset_at_zero = false;
  };

  // Reasons to refuse the statement, or "".
  std::string date_fault = {};  // a time column is compared with a date as text
  std::string unit_fault = {};
  std::vector<std::string> warnings = {};
  std::vector<ResultTime> result = {};
  std::set<double> marks_made_text = {};
  std::set<double> marks_beside_text = {};  // compared with what may be text, and not converted
};

// The trace of a statement that does not compile is empty.
StatementTrace trace_statement(sqlite3* connection, std::string_view statement,
                               const TableShapes& tables);
// Fails with invalid_argument if a running statement has a fault of units. Everything else that its
// trace shows goes to SQLite's log.
Result<void> check_running_time_units(sqlite3* connection, const TableShapes& tables);

}  // namespace varve::query
