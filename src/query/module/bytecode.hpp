// SPDX-License-Identifier: MIT OR Apache-2.0
// The one reader of SQLite's bytecode. EXPLAIN is not a stable interface, so what differs between
// versions is decoded here.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "query/sqlite_api.hpp"

namespace varve::query {

// One line of EXPLAIN; see https://sqlite.org/opcode.html.
struct Instruction {
  int address = 0;
  std::string opcode;
  int p1 = 0;
  int p2 = 0;
  int p3 = 0;
  std::string p4;
  int p5 = 0;
  double number = 0;  // the constant, if loads_number()

  bool is(std::initializer_list<std::string_view> opcodes) const {
    return std::ranges::find(opcodes, opcode) != opcodes.end();
  }
  bool loads_number() const { return is({"Integer", "Int64", "Real"}); }
};

// The program, beginning with its last part, which runs first and computes the constants.
// Empty if the statement does not compile.
std::vector<Instruction> program_of(sqlite3* connection, std::string_view statement);

// Whether program_of() finds the constants of a fixed statement on this connection's SQLite.
bool decodes_constants(sqlite3* connection);

}  // namespace varve::query
