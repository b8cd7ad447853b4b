// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/time_units.hpp"

#include <charconv>
#include <cmath>

#include "base/format.hpp"
#include "base/words.hpp"
#include "encoders/column_traits.hpp"
#include "query/module/bytecode.hpp"
#include "query/module/time_comparison.hpp"
#include "query/traced_value.hpp"

namespace varve::query {

namespace {

constexpr int k_affinity_bits = 0x47;
constexpr int k_text_affinity = 0x42;
constexpr int k_numeric_affinity = 0x43;  // lower ones leave text as it is
constexpr double k_us_per_second = 1e6;
constexpr double k_ms_per_second = 1e3;
constexpr double k_days_per_second = 1.0 / 86400;

bool begins_with_date(const std::string& text) {
  return sqlite3_strglob("[12][0-9][0-9][0-9]-*", text.c_str()) == 0;
}

const char* unit_name(double per_second) {
  return same_unit(per_second, k_us_per_second)     ? "microseconds"
         : same_unit(per_second, k_ms_per_second)   ? "milliseconds"
         : same_unit(per_second, 1)                 ? "seconds"
         : same_unit(per_second, k_days_per_second) ? "days"
                                                    : "another unit";
}

// The register in which an instruction leaves the value of an expression, or 0.
int result_register(const Instruction& now) {
  if (now.is(
          {"Column", "VColumn", "Function", "PureFunc", "Add", "Subtract", "Multiply", "Divide"})) {
    return now.p3;
  }
  if (now.loads_number() || now.is({"Null", "Copy", "SCopy"})) {
    return now.p2;
  }
  return now.opcode == "Cast" ? now.p1 : 0;
}

// How many leading arguments a function converts to text.
int text_arguments(std::string_view name) {
  return name == "replace"                                     ? 3
         : base::lists_word("icontains like glob instr", name) ? 2
         : base::lists_word("casefold lower upper", name)      ? 1
                                                               : 0;
}

bool may_return_text(std::string_view name) {
  return base::lists_word(
      "->> json_extract casefold lower upper replace substr substring trim ltrim rtrim printf "
      "format concat concat_ws strftime date time datetime",
      name);
}

// Executes the program once from top to bottom. Jumps matter only at the end of a branch.
class UnitTracer {
 public:
  explicit UnitTracer(const TableShapes& tables) : tables_(tables) {}

  void execute(const Instruction& now) {
    join_branches(now.address);
    const int written = std::exchange(written_, result_register(now));
    if (now.is({"NotNull", "Goto"})) {
      const int target = now.opcode == "Goto" ? written : now.p1;
      branches_[now.p2][target].push_back(values_[target]);
    } else if (now.is({"Eq", "Ne", "Lt", "Le", "Gt", "Ge"})) {
      compare(values_[now.p1], values_[now.p3]);
      compare_with_text(values_[now.p1], values_[now.p3], now);
      compare_with_text(values_[now.p3], values_[now.p1], now);
    } else if (now.is({"Found", "NotFound"}) && now.p4 == "1" && !row_of(now.p1).empty()) {
      // The test of an IN. Both sides have had their affinity applied.
      compare_origins(values_[now.p3].origin, row_of(now.p1)[0].origin, true);
      compare_origins(row_of(now.p1)[0].origin, values_[now.p3].origin, true);
    } else if (now.opcode == "Affinity" && now.p2 == 1) {
      apply_affinity(values_[now.p1].origin, now.p4[0]);
    } else if (now.opcode == "Cast") {
      TracedValue& value = values_[now.p1];
      apply_affinity(value.origin, now.p2);
      value.formatted = false;
      value.digits = value.of_column && now.p2 < k_numeric_affinity;
      value.origin = {.time_column = value.origin.time_column && !value.digits,
                      .in_ms = value.origin.in_ms};
    } else if (now.is({"Function", "PureFunc"})) {
      const std::string name = now.p4.substr(0, now.p4.find('('));
      ValueOrigin origin = origin_of_call(name, now.p2);
      values_[now.p3] = call(name, now.p2, now.address);
      values_[now.p3].origin = std::move(origin);
    } else if (now.is({"Add", "Subtract", "Multiply", "Divide"})) {
      values_[now.p3] = calculate(now, values_[now.p2], values_[now.p1]);
      values_[now.p3].origin = {};
    } else if (now.opcode == "Concat") {
      trace_.marks_made_text.insert({values_[now.p1].origin.mark, values_[now.p2].origin.mark});
      values_[now.p3] = {.origin = {.maybe_text = true}};
    } else if (now.loads_number() || now.opcode == "Null") {
      values_[now.p2] = {.number = now.number,
                         .constant = true,
                         .origin = {.mark = now.number >= k_first_mark ? now.number : 0}};
    } else if (now.opcode == "String8") {
      values_[now.p2] = {.text = now.p4, .origin = {.date = date_in_quotes(now.p4)}};
    } else if (now.is({"Copy", "SCopy", "Move"})) {
      for (int i = 0; i < now.p3 + (now.opcode == "Move" ? 0 : 1); ++i) {
        values_[now.p2 + i] = values_[now.p1 + i];
      }
    } else if (now.opcode == "AggStep") {
      const bool is_extreme = now.p4 == "min(1)" || now.p4 == "max(1)";
      const bool keeps = is_extreme || now.p4 == "avg(1)" || now.p4 == "last_value(1)";
      values_[now.p3] = keeps ? values_[now.p2] : TracedValue();
      values_[now.p3].origin.time_column &= is_extreme;
      values_[now.p3].origin.date.clear();
    } else if (now.opcode == "AggValue") {
      values_[now.p3] = values_[now.p1];
    } else if (now.is({"Blob", "Variable", "Rowid", "IdxRowid", "NewRowid", "IntCopy", "Not",
                       "BitNot", "IsTrue", "ZeroOrNull", "Count", "Sequence"})) {
      values_.erase(now.p2);
    } else if (now.is({"Remainder", "BitAnd", "BitOr", "ShiftLeft", "ShiftRight", "And", "Or"})) {
      values_.erase(now.p3);
    } else {
      move_rows(now);
    }
  }

  StatementTrace finish() {
    for (const auto& [address, fault] : date_faults_) {
      (fault.certain ? refusal_ : doubt_) = fault.message;
    }
    trace_.unit_fault = !refusal_.empty() || converts_ ? refusal_ : mismatch_;
    if (!mismatch_.empty() || !doubt_.empty()) {
      trace_.warnings.push_back(mismatch_.empty() ? doubt_ : mismatch_);
    }
    for (const TracedValue& value : result_) {
      const bool is_time = value.of_column && !value.scaled && !value.shifted;
      trace_.result.push_back({is_time ? std::llround(k_us_per_second / value.per_second) : 0,
                               value.origin.unset_at_zero});
    }
    return std::move(trace_);
  }

 private:
  struct DateFault {
    std::string message;
    bool certain = false;
  };

  void join_branches(int address) {
    for (auto& [target, branches] : branches_[address]) {
      branches.push_back(values_[target]);
      // If one branch converts the time correctly, the others are meant for other data.
      if (std::ranges::any_of(branches, [&](const TracedValue& value) {
            return value.date_call != 0 && !date_faults_.contains(value.date_call);
          })) {
        for (const TracedValue& value : branches) {
          date_faults_.erase(value.date_call);
        }
      }
      values_[target] = either_of(branches);
    }
  }

  TracedRow registers(int first, int count) {
    TracedRow row;
    for (int i = 0; i < count; ++i) {
      row.push_back(values_[first + i]);
    }
    return row;
  }

  // `address` is "vtab:" and the table's address in hexadecimal.
  TracedRow table_row(const std::string& address) const {
    std::uintptr_t table = 0;
    std::from_chars(address.data() + (address.find(':') + 1), address.data() + address.size(),
                    table, 16);
    const auto found = tables_.find(reinterpret_cast<sqlite3_vtab*>(table));
    if (found == tables_.end()) {  // json_each() or json_tree(): key, value, type, atom
      const TracedValue member{.origin = {.maybe_text = true}};
      return {TracedValue(), member, TracedValue(), member};
    }
    const std::vector<Field>& fields = found->second->schema->fields;
    TracedRow row;
    for (const TableColumn& column : found->second->columns) {
      const double unit =
          column.type == ColumnType::timestamp_us ? k_us_per_second : k_ms_per_second;
      const bool unset = row.size() < fields.size() && output::zero_is_null(fields[row.size()]);
      row.push_back(is_time_column(column)
                        ? TracedValue{.per_second = unit,
                                      .text = column.name,
                                      .of_column = true,
                                      .origin = {.time_column = true,
                                                 .in_ms = column.type != ColumnType::timestamp_us,
                                                 .unset_at_zero = unset}}
                        : TracedValue());
    }
    return row;
  }

  TracedRow& row_of(int cursor) {
    return cursors_[duplicates_.contains(cursor) ? duplicates_[cursor] : cursor];
  }

  void move_rows(const Instruction& now) {
    if (now.opcode == "VOpen") {
      cursors_[now.p1] = table_row(now.p4);
    } else if (now.is({"Column", "VColumn"})) {
      const TracedRow& row = row_of(now.p1);
      values_[now.p3] =
          now.p2 < std::ssize(row) ? row[static_cast<std::size_t>(now.p2)] : TracedValue();
      // A window function can put its default in place of the row's value.
      values_[now.p3].origin.time_column &= !window_cursors_.contains(now.p1);
      values_[now.p3].origin.date.clear();
    } else if (now.opcode == "MakeRecord") {
      TracedRow& record = records_.emplace_back(registers(now.p1, now.p2));
      if (now.p2 == 1 && !now.p4.empty()) {  // only the values of an IN get an affinity
        apply_affinity(record[0].origin, now.p4[0]);
      } else if (now.p2 == 1) {
        record[0].origin.date.clear();
      }
      values_[now.p3] = {.record = records_.size() - 1};
    } else if (now.is({"Insert", "IdxInsert", "SorterInsert"})) {
      merge_traced(row_of(now.p1), records_[values_[now.p2].record]);
    } else if (now.opcode == "SorterData") {
      duplicates_[now.p3] = now.p1;
    } else if (now.opcode == "OpenDup") {
      duplicates_[now.p1] = now.p2;
      window_cursors_.insert(now.p1);
    } else if (now.opcode == "ResultRow") {
      merge_traced(result_, registers(now.p1, now.p2));
    }
  }

  void compare(TracedValue time, TracedValue other) {
    if (!time.of_column) {
      std::swap(time, other);
    }
    if (!time.of_column) {
      return;
    }
    const auto advice = [&](const std::string& what, double unit) {
      return base::format(
          "{}{} is in {}, but {} is in {}; varve_time('30 days ago') is a time in "
          "microseconds, and varve_time('30 days ago') / 1000 one in milliseconds",
          time.text, time.scaled ? " as converted" : "", unit_name(time.per_second), what,
          unit_name(unit));
    };
    if (other.per_second != 0 && !same_unit(time.per_second, other.per_second)) {
      (time.optional || other.optional ? doubt_ : mismatch_) =
          advice(other.text + (other.scaled ? " as converted" : ""), other.per_second);
    }
    if (other.bare_date && !other.scaled && !time.scaled) {
      doubt_ = time.text +
               " is compared with a date without quotes, which is a subtraction; write "
               "varve_time('YYYY-MM-DD')";
    }
    // A number that is a time of the years 2001 to 2096 only in another unit.
    for (const double unit : {1.0, k_ms_per_second, k_us_per_second}) {
      if (!time.shifted && other.number > 1e9 * unit && other.number < 4e9 * unit &&
          !same_unit(time.per_second, unit)) {
        doubt_ = advice(base::format("{:.0f} probably", other.number), unit);
      }
    }
  }

  void apply_affinity(ValueOrigin& origin, int affinity) {
    if (affinity == k_text_affinity) {
      trace_.marks_made_text.insert(origin.mark);
      origin = {};
    } else if (affinity >= k_numeric_affinity) {
      origin.mark = 0;
    }
  }

  void compare_origins(const ValueOrigin& one, const ValueOrigin& other, bool expects_text) {
    if (one.time_column && !other.date.empty() && trace_.date_fault.empty()) {
      trace_.date_fault = date_refusal("a time column", other.date, one.in_ms);
    }
    if (other.maybe_text && expects_text) {
      trace_.marks_beside_text.insert(one.mark);
    }
  }

  ValueOrigin origin_of_call(const std::string& name, int first) {
    for (int i = 0; i < text_arguments(name); ++i) {
      trace_.marks_made_text.insert(values_[first + i].origin.mark);
    }
    const bool is_date = name == "date" || name == "datetime" || name.starts_with("current_");
    const std::string& key = values_[first + 1].text;
    return {.date = is_date ? "the text that " + name + "() returns" : "",
            .json_time = name == "->>" && key.ends_with("At") ? key : "",
            .maybe_text = may_return_text(name)};
  }

  // SQLite orders every number before every text.
  void compare_with_text(const TracedValue& time, const TracedValue& other,
                         const Instruction& comparison) {
    const int affinity = comparison.p5 & k_affinity_bits;
    const bool converts_text = affinity >= k_numeric_affinity;
    ValueOrigin origin = time.origin;
    apply_affinity(origin, affinity);
    compare_origins(origin, other.origin, comparison.is({"Eq", "Ne"}) || other.formatted);
    if (time.per_second != 0 && !time.of_column && !time.formatted &&
        !other.origin.json_time.empty()) {
      trace_.warnings.push_back(base::format(
          "a time in JSON is text; write varve_time(... ->> '{}')", other.origin.json_time));
    }
    const bool is_number = time.per_second != 0 && !time.formatted && !time.digits;
    if ((is_number && other.formatted && !converts_text) ||
        ((is_number || time.digits) && begins_with_date(other.text))) {
      (time.optional ? doubt_ : refusal_) = base::format(
          "{} is a number, but {} is text; compare microseconds with {}, or seconds "
          "with unixepoch(...)",
          time.text, other.text, time_expression(other.text, false));
    }
  }

  TracedValue calculate(const Instruction& now, TracedValue left, TracedValue right) {
    left.formatted = right.formatted = false;
    if (left.per_second == 0 && now.is({"Add", "Multiply"})) {
      std::swap(left, right);
    }
    if (now.is({"Add", "Subtract"})) {
      if (right.per_second != 0) {
        compare(left, right);
        return {};
      }
      if (now.opcode == "Subtract" && left.number >= 1970 && left.number < 2100 &&
          right.number >= 1 && right.number <= 31) {
        left.bare_date = true;
        return left;
      }
      left.shifted = true;
      return left.per_second != 0 ? left : TracedValue();
    }
    if (right.number <= 0) {
      return {};
    }
    const double factor = now.opcode == "Divide" ? 1 / right.number : right.number;
    left.number *= factor;
    left.per_second *= factor;
    left.scaled = true;
    converts_ = converts_ || left.per_second != 0;
    return left;
  }

  TracedValue call(const std::string& name, int first, int address) {
    if (name == "varve_time") {
      return {k_us_per_second, "varve_time(...)"};
    }
    if (name.starts_with("substr") && values_[first].of_column) {
      return {.text = values_[first].text, .digits = true};
    }
    if (name == "min" || name == "max" || name == "nullif") {
      compare(values_[first], values_[first + 1]);
      const bool takes_first = values_[first].of_column || name == "nullif";
      const TracedValue& chosen = values_[takes_first ? first : first + 1];
      return chosen.of_column ? chosen : TracedValue();
    }
    const bool formats = name == "strftime";
    if (!formats && name != "date" && name != "time" && name != "datetime" && name != "julianday" &&
        name != "unixepoch") {
      return {};
    }
    const TracedRow given = registers(first + (formats ? 1 : 0), 2);
    const TracedValue& time = given[0];
    if (time.subsecond && !time.scaled) {
      refusal_ =
          base::format("{}() needs seconds, but no branch converts {} to seconds", name, time.text);
    } else if (!time.scaled && time.per_second > 1) {
      date_faults_[address] = {
          base::format(
              "{0} is in {1}, which {2}() does not take; write {2}({3}{0} / {4:.0f}, 'unixepoch')",
              time.text, unit_name(time.per_second), name, formats ? "FORMAT, " : "",
              time.per_second),
          !time.optional};
    } else if (time.of_column && !time.shifted && same_unit(time.per_second, k_ms_per_second)) {
      date_faults_[address] = {
          base::format(
              "{0}() needs seconds, but {1} as converted is in milliseconds; write {1} / 1000000",
              name, time.text),
          !time.optional};
    } else if (time.of_column && !time.shifted &&
               (!same_unit(time.per_second, 1) ||
                (sqlite3_stricmp(given[1].text.c_str(), "unixepoch") != 0 &&
                 sqlite3_stricmp(given[1].text.c_str(), "auto") != 0))) {
      mismatch_ =
          same_unit(time.per_second, 1)
              ? base::format(
                    "{0}() takes seconds only before 'unixepoch'; write {0}(..., 'unixepoch')",
                    name)
              : base::format("{}() needs seconds, but {} as converted is in {}", name, time.text,
                             unit_name(time.per_second));
    }
    const bool in_seconds = name == "unixepoch" || (formats && values_[first].text == "%s");
    return {.per_second = in_seconds            ? 1
                          : name == "julianday" ? k_days_per_second
                                                : 0,
            .text = name + "(...)",
            .formatted = name != "unixepoch" && name != "julianday",
            .date_call = time.of_column ? address : 0};
  }

  const TableShapes& tables_;
  std::map<int, TracedValue> values_;  // by register
  std::vector<TracedRow> records_ = std::vector<TracedRow>(1);
  std::map<int, TracedRow> cursors_;
  std::map<int, int> duplicates_;  // cursors that read the rows of another
  std::set<int> window_cursors_;
  TracedRow result_;
  StatementTrace trace_;
  int written_ = 0;  // the result register of the previous instruction
  std::map<int, std::map<int, TracedRow>> branches_;  // by the address of their end, and register
  std::map<int, DateFault> date_faults_;              // by address
  bool converts_ = false;
  std::string refusal_;
  std::string mismatch_;
  std::string doubt_;
};

}  // namespace

StatementTrace trace_statement(sqlite3* connection, std::string_view statement,
                               const TableShapes& tables) {
  if (!decodes_constants(connection)) {
    return {.warnings = {base::format("the units of times are not checked, because Varve cannot "
                                      "read the bytecode of SQLite {}",
                                      sqlite3_libversion())}};
  }
  UnitTracer tracer(tables);
  for (const Instruction& instruction : program_of(connection, statement)) {
    tracer.execute(instruction);
  }
  return tracer.finish();
}

Result<void> check_running_time_units(sqlite3* connection, const TableShapes& tables) {
  for (sqlite3_stmt* statement = sqlite3_next_stmt(connection, nullptr); statement != nullptr;
       statement = sqlite3_next_stmt(connection, statement)) {
    if (sqlite3_stmt_busy(statement) != 0 && sqlite3_sql(statement) != nullptr) {
      StatementTrace trace = trace_statement(connection, sqlite3_sql(statement), tables);
      VARVE_TRY(refuse_fault(trace.unit_fault));
      trace.warnings.push_back(trace.date_fault);
      for (const std::string& warning : trace.warnings) {
        if (!warning.empty()) {
          sqlite3_log(SQLITE_WARNING, "varve: %s", warning.c_str());
        }
      }
    }
  }
  return {};
}

}  // namespace varve::query
