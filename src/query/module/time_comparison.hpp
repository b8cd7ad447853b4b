// SPDX-License-Identifier: MIT OR Apache-2.0
// Times are integers, and SQLite orders every integer before every text. A time compared with a
// date in quotes would match all rows or none, so such a comparison is refused.
#pragma once

#include <string_view>

#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

bool is_time_column(const TableColumn& column);

// Fails with ErrorCode::invalid_argument if a time column must not be compared with this value.
Result<void> check_time_operand(const TableColumn& column, sqlite3_value* value);

// The parts of that check, for the comparisons that SQLite does not pass to a table
// (time_units.hpp). The text in quotes if a time must not be compared with it, else "".
std::string date_in_quotes(std::string_view text);
std::string date_refusal(const std::string& column, const std::string& date, bool in_ms);
// The call of varve_time() that means this text, in microseconds or milliseconds.
std::string time_expression(std::string_view date, bool in_ms);
// Fails with that message, unless it is empty.
Result<void> refuse_fault(const std::string& fault);

}  // namespace varve::query
