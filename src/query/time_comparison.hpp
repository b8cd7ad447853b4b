// SPDX-License-Identifier: MIT OR Apache-2.0
// Times are integers, and SQLite orders every integer before every text. A time compared with a
// date in quotes would match all rows or none, so such a comparison is refused.
#pragma once

#include <string_view>

#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// The collation that marks time columns for check_time_comparisons(). It compares bytes.
inline constexpr const char* k_time_collation = "varve_time";

// Registers that collation. Returns SQLite's result code.
int add_time_collation(sqlite3* connection);

bool is_time_column(const TableColumn& column);

// Fails with ErrorCode::invalid_argument if a time column must not be compared with this value.
Result<void> check_time_operand(const TableColumn& column, sqlite3_value* value);

// The same check for comparisons that SQLite does not pass to a table: under NOT, in CASE, HAVING
// or the result columns. Reads the statement's bytecode; the connection's tables must have declared
// their time columns with k_time_collation. A statement that does not compile passes.
Result<void> check_time_comparisons(sqlite3* connection, std::string_view statement);

}  // namespace varve::query
