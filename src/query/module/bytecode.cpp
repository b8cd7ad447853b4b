// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/bytecode.hpp"

#include <bit>
#include <charconv>
#include <cstdint>

#include "query/module/constraint.hpp"

namespace varve::query {

namespace {

double constant_of(const Instruction& now) {
  if (now.opcode == "Integer") {
    return now.p1;
  }
  if (!now.p4.empty()) {
    double number = 0;
    std::from_chars(now.p4.data(), now.p4.data() + now.p4.size(), number);
    return number;
  }
  // SQLite 3.54 has the low half in P1 and the high half in P3.
  const std::uint64_t bits =
      std::uint64_t{static_cast<std::uint32_t>(now.p3)} << 32 | static_cast<std::uint32_t>(now.p1);
  return now.opcode == "Real" ? std::bit_cast<double>(bits)
                              : static_cast<double>(std::bit_cast<std::int64_t>(bits));
}

}  // namespace

std::vector<Instruction> program_of(sqlite3* connection, std::string_view statement) {
  const std::string text = "explain " + std::string(statement);
  sqlite3_stmt* explained = nullptr;
  std::vector<Instruction> program;
  if (sqlite3_prepare_v2(connection, text.c_str(), -1, &explained, nullptr) != SQLITE_OK) {
    return program;
  }
  while (sqlite3_step(explained) == SQLITE_ROW) {
    const auto number = [&](int at) { return sqlite3_column_int(explained, at); };
    const auto word = [&](int at) { return text_of(sqlite3_column_value(explained, at)); };
    Instruction now{number(0), word(1), number(2), number(3), number(4), word(5), number(6)};
    now.number = now.loads_number() ? constant_of(now) : 0;
    program.push_back(std::move(now));
  }
  sqlite3_finalize(explained);
  if (!program.empty() && program[0].p2 > 0 && program[0].p2 < std::ssize(program)) {
    std::rotate(program.begin(), program.begin() + program[0].p2, program.end());
  }
  return program;
}

bool decodes_constants(sqlite3* connection) {
  std::vector<double> numbers;
  std::string text;
  for (const Instruction& now :
       program_of(connection, "select 7, -86400000001, 1000000.0625, 'a'")) {
    if (now.loads_number()) {
      numbers.push_back(now.number);
    } else if (now.opcode == "String8") {
      text += now.p4;
    }
  }
  return numbers == std::vector{7.0, -86400000001.0, 1000000.0625} && text == "a";
}

}  // namespace varve::query
