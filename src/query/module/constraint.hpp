// SPDX-License-Identifier: MIT OR Apache-2.0
// The conditions of a WHERE clause on their way into the filters of a scan. What is pushed down
// lets more rows through than the condition or just as many, never fewer: SQLite checks each row.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

struct CloseStatement {
  void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using Statement = std::unique_ptr<sqlite3_stmt, CloseStatement>;

enum class Operator : char {
  equal = '=',
  one_of = 'I',  // IN, all values at once
  above = '>',
  at_least = 'G',
  below = '<',
  at_most = 'L',
  glob = 'P',
  // On a time column: the value, or each value of an IN, is checked and not pushed down.
  checked = 'C',
  checked_list = 'D',
};

struct Constraint {
  std::size_t column = 0;
  Operator op = Operator::equal;
  bool literal = false;  // otherwise the value may differ between the scans of one loop
};

struct OrderTerm {
  std::size_t column = 0;
  bool descends = false;
};

// What xBestIndex tells xFilter: which columns are used, and what each argument is.
struct ScanPlan {
  sqlite3_uint64 columns_used = 0;  // SQLite's mask: bit 63 stands for all columns from the 64th on
  std::vector<Constraint> constraints;
  // What the rows are ordered by.
  std::vector<OrderTerm> ordered_by;
  int direction = 0;  // 1 or -1 if the rows must ascend or descend by TableShape::order
  std::uint64_t expected_rows = 0;  // as in TableRequest
  std::string text() const;
  static ScanPlan parse(std::string_view text);
};

// The bytes of a value as SQLite gives it as text; empty for NULL.
std::string text_of(sqlite3_value* value);

// Equal for equal operands of a condition; nullopt for a list that is too long to compare often.
std::optional<std::string> operand_signature(Operator op, sqlite3_value* value);

// ErrorCode::invalid_argument if the plan compares a time with a date in quotes.
Result<void> check_time_operands(const TableShape& shape, const ScanPlan& plan,
                                 sqlite3_value** values);

// The request of a plan with its values; nullopt if no row can fulfil the conditions (NULL, or a
// range that is empty). `connection` is running the statement.
std::optional<TableRequest> table_request(sqlite3* connection, const TableShape& shape,
                                          const ScanPlan& plan, sqlite3_value** values);

}  // namespace varve::query
