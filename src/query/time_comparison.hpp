// SPDX-License-Identifier: MIT OR Apache-2.0
// Times are integers, and SQLite orders every integer before every text. A time compared with a
// date in quotes would match all rows or none, so such a comparison is refused.
#pragma once

#include <algorithm>
#include <string_view>

#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// The collation that marks time columns for check_time_comparisons(). It compares bytes.
inline constexpr const char* k_time_collation = "varve_time";

// Registers that collation. Returns SQLite's result code.
int add_time_collation(sqlite3* connection);

// One line of EXPLAIN; see https://sqlite.org/opcode.html.
struct Instruction {
  std::string opcode;
  int p1 = 0;
  int p2 = 0;
  int p3 = 0;
  std::string p4;
  int p5 = 0;

  bool is(std::initializer_list<std::string_view> opcodes) const {
    return std::ranges::find(opcodes, opcode) != opcodes.end();
  }
  bool has_time_collation() const { return p4.starts_with(k_time_collation); }
};

// The program, beginning with its last part, which runs first and computes the constants.
// Empty if the statement does not compile.
std::vector<Instruction> program_of(sqlite3* connection, std::string_view statement);

bool is_time_column(const TableColumn& column);

// Fails with ErrorCode::invalid_argument if a time column must not be compared with this value.
Result<void> check_time_operand(const TableColumn& column, sqlite3_value* value);

// The same check for comparisons that SQLite does not pass to a table: under NOT, in CASE, HAVING
// or the result columns. Reads the statement's bytecode; the connection's tables must have declared
// their time columns with k_time_collation. A statement that does not compile passes.
Result<void> check_time_comparisons(sqlite3* connection, std::string_view statement);

}  // namespace varve::query
