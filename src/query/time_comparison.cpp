// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/time_comparison.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "query/bytecode.hpp"
#include "query/constraint.hpp"

namespace varve::query {

namespace {

// True for text that SQLite does not convert to a number, and for "2026" and "20260701".
bool is_date_text(std::string_view text) {
  constexpr std::string_view k_space = " \t\n\r";
  text.remove_prefix(std::min(text.find_first_not_of(k_space), text.size()));
  text = text.substr(0, text.find_last_not_of(k_space) + 1);
  if ((text.size() == 4 || text.size() == 8) &&
      (text.starts_with("19") || text.starts_with("20"))) {
    return true;
  }
  text.remove_prefix(text.starts_with('+') ? 1 : 0);
  double number = 0;
  return std::from_chars(text.data(), text.data() + text.size(), number).ptr !=
         text.data() + text.size();
}

std::unexpected<Error> refuse_date(const std::string& column, const std::string& value) {
  return fail(ErrorCode::invalid_argument, "sql",
              "sql: " + column + " is an integer and cannot be compared with " + value +
                  "; write varve_time('2026-07-01') for a time in microseconds, and divide it by "
                  "1000 for one in milliseconds");
}

std::string date_in_quotes(const std::string& text) { return "'" + text.substr(0, 64) + "'"; }

bool has_time_collation(const Instruction& now) { return now.p4.starts_with(k_time_collation); }

// Tracks which registers hold dates as text. SQLite attaches a column's collation to every
// comparison with it, also through views and subqueries, which identifies the other operand.
class DateTracker {
 public:
  // The date that the instruction compares with a time, or nullptr.
  const std::string* compared(const Instruction& now) const {
    constexpr int k_affinity_mask = 0x47;
    constexpr int k_text_affinity = 0x42;
    if (now.is({"Eq", "Ne", "Lt", "Le", "Gt", "Ge"}) &&
        (now.p5 & k_affinity_mask) != k_text_affinity &&
        (has_time_collation(now) || extremes_.contains(now.p1) || extremes_.contains(now.p3))) {
      return date_in(now.p1) != nullptr ? date_in(now.p1) : date_in(now.p3);
    }
    return now.opcode == "IdxInsert" && lists_.contains(now.p1) ? date_in(now.p2) : nullptr;
  }

  void execute(const Instruction& now, const Instruction& previous) {
    if (now.opcode == "String8" && is_date_text(now.p4)) {
      dates_[now.p2] = date_in_quotes(now.p4);
    } else if (now.is({"Function", "PureFunc"}) &&
               (now.p4.starts_with("date(") || now.p4.starts_with("datetime(") ||
                now.p4.starts_with("current_"))) {
      dates_[now.p3] = "the text that " + now.p4.substr(0, now.p4.find('(')) + "() returns";
    } else if (now.is({"Copy", "SCopy", "Move"})) {
      copy(now.p1, now.p2);
    } else if (now.opcode == "MakeRecord" && now.p2 == 1 && !now.p4.empty()) {
      copy(now.p1, now.p3);  // only the values of an IN get an affinity
    } else if (now.opcode == "OpenEphemeral" &&
               now.p4 == "k(1," + std::string(k_time_collation) + ")") {
      lists_.insert(now.p1);
    } else if (now.opcode == "AggStep" && has_time_collation(previous) &&
               (now.p4 == "min(1)" || now.p4 == "max(1)")) {
      extremes_.insert(now.p3);
    } else if (now.opcode == "Cast") {
      dates_.erase(now.p1);
    } else if (now.is({"String8", "Integer", "Int64", "Real", "Null", "Blob", "Rowid", "IdxRowid",
                       "IntCopy", "Not", "BitNot", "IsTrue", "ZeroOrNull", "Count", "Sequence"})) {
      dates_.erase(now.p2);
    } else if (now.is({"Column", "VColumn", "Function", "PureFunc", "AggValue", "MakeRecord", "Add",
                       "Subtract", "Multiply", "Divide", "Remainder", "Concat", "BitAnd", "BitOr",
                       "ShiftLeft", "ShiftRight", "And", "Or"})) {
      dates_.erase(now.p3);
    }
  }

 private:
  const std::string* date_in(int target) const {
    const auto found = dates_.find(target);
    return found == dates_.end() ? nullptr : &found->second;
  }
  void copy(int from, int to) {
    if (const std::string* const date = date_in(from)) {
      dates_[to] = *date;
    } else {
      dates_.erase(to);
    }
  }

  std::map<int, std::string> dates_;  // by register, as a message names them
  std::set<int> extremes_;            // registers of min() and max() of a time
  std::set<int> lists_;               // cursors of the right side of `time IN (...)`
};

}  // namespace

int add_time_collation(sqlite3* connection) {
  return sqlite3_create_collation(
      connection, k_time_collation, SQLITE_UTF8, nullptr,
      [](void*, int left_size, const void* left, int right_size, const void* right) {
        return std::string_view(static_cast<const char*>(left), static_cast<std::size_t>(left_size))
            .compare({static_cast<const char*>(right), static_cast<std::size_t>(right_size)});
      });
}

bool is_time_column(const TableColumn& column) {
  return column.type == ColumnType::timestamp_us ||
         (column.type == ColumnType::uint64 && column.name.ends_with("_at"));
}

Result<void> check_time_operand(const TableColumn& column, sqlite3_value* value) {
  if (sqlite3_value_type(value) == SQLITE_TEXT && is_date_text(text_of(value))) {
    return refuse_date(column.name, date_in_quotes(text_of(value)));
  }
  return {};
}

Result<void> check_time_comparisons(sqlite3* connection, std::string_view statement) {
  const std::vector<Instruction> program = program_of(connection, statement);
  DateTracker tracker;
  for (std::size_t at = 0; at < program.size(); ++at) {
    if (const std::string* const date = tracker.compared(program[at])) {
      return refuse_date("a time column", *date);
    }
    tracker.execute(program[at], program[at == 0 ? 0 : at - 1]);
  }
  return {};
}

}  // namespace varve::query
