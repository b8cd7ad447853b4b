// SPDX-License-Identifier: MIT OR Apache-2.0
// What time_units.cpp knows about the value in a register, and how such values combine.
#pragma once

#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

namespace varve::query {

// What is true of a value only until the statement computes with it.
struct ValueOrigin {
  bool time_column = false;    // a time column itself, or its minimum or maximum
  bool in_ms = false;          // that column has milliseconds
  bool unset_at_zero = false;  // in that column, 0 stands for no time
  std::string date = {};       // text that is not a number, as a message names it
  std::string json_time = {};  // the key of a member of JSON whose name suggests a time
  bool maybe_text = false;     // has no affinity, so a number beside it is not converted
  double mark = 0;             // a constant from k_first_mark on
};

// What is known about a register.
struct TracedValue {
  double per_second = 0;  // not 0: a time with this many units per second
  std::string text = {};  // a time's name, or a text constant
  bool of_column = false;
  bool scaled = false;
  bool shifted = false;
  double number = 0;       // a constant
  std::size_t record = 0;  // not 0: a whole row, by its number among the tracer's records
  bool formatted = false;  // text from a date function
  bool digits = false;     // text from the digits of a time
  bool bare_date = false;  // a year minus a month or day
  bool constant = false;
  bool optional = false;   // a time only in some branches
  int date_call = 0;       // not 0: the address of the date function that made this of a time
  bool subsecond = false;  // a time in one of several units, all shorter than a second
  ValueOrigin origin = {};
};
using TracedRow = std::vector<TracedValue>;

inline bool same_unit(double a, double b) { return std::fabs(a - b) <= b * 1e-9; }

// The origin of a value that is one of two.
inline ValueOrigin either_origin(const ValueOrigin& earlier, const ValueOrigin& later) {
  return {.time_column = earlier.time_column && later.time_column,
          .in_ms = earlier.in_ms,
          .unset_at_zero = earlier.unset_at_zero && later.unset_at_zero,
          .date = later.date.empty() ? earlier.date : later.date,
          .maybe_text = earlier.maybe_text || later.maybe_text,
          .mark = std::max(earlier.mark, later.mark)};
}

// Rows from several places have a time only where all agree.
inline void merge_traced(TracedRow& into, const TracedRow& row) {
  if (into.size() != row.size()) {
    into = row;
  }
  for (std::size_t i = 0; i < row.size(); ++i) {
    ValueOrigin origin = either_origin(into[i].origin, row[i].origin);
    if (into[i].per_second == 0 || !same_unit(into[i].per_second, row[i].per_second)) {
      into[i] = {.record = into[i].record == row[i].record ? row[i].record : 0};
    }
    into[i].origin = std::move(origin);
  }
}

// The value of a CASE or coalesce(). A constant beside a time stands for a missing time. Branches
// that differ in unit or factor are the statement's own choice of a unit, and have none.
inline TracedValue either_of(const TracedRow& branches) {
  const auto time = std::ranges::find_if(branches, &TracedValue::of_column);
  TracedValue value = time == branches.end() ? branches.back() : *time;
  for (const TracedValue& other : branches) {
    if (other.per_second != 0 && !same_unit(value.per_second, other.per_second)) {
      const auto is_subsecond = [](const TracedValue& branch) { return branch.per_second >= 2; };
      return {.text = value.text, .subsecond = std::ranges::all_of(branches, is_subsecond)};
    }
    value.optional |= other.optional || (other.per_second == 0 && !other.constant);
    value.number = other.number == value.number ? value.number : 0;
    value.origin = either_origin(value.origin, other.origin);
  }
  value.origin.date = branches.back().origin.date;
  return value;
}

}  // namespace varve::query
