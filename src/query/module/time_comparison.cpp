// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/time_comparison.hpp"

#include <algorithm>
#include <charconv>
#include <string>

#include "base/in_quotes.hpp"
#include "base/time_text.hpp"
#include "query/module/constraint.hpp"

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

}  // namespace

std::string date_in_quotes(std::string_view text) {
  return is_date_text(text) ? "'" + std::string(text.substr(0, 64)) + "'" : "";
}

std::string time_expression(std::string_view date, bool in_ms) {
  constexpr std::size_t k_year = std::string_view("2026").size();
  constexpr std::size_t k_month = std::string_view("202607").size();
  constexpr std::size_t k_day = std::string_view("20260701").size();
  std::string start(date);
  // varve_time() would read digits alone as microseconds.
  if (date.find_first_not_of("0123456789") == std::string_view::npos) {
    if (date.size() == k_day) {
      start.insert(k_month, 1, '-').insert(k_year, 1, '-');
    } else {
      start += "-01";
    }
  }
  std::string call = "varve_time(...)";
  // A year or a month stands for its first day, as it does in a comparison of texts.
  for (const char* const rest : {"", "-01"}) {
    const std::string whole = start + rest;
    if (base::parse_typed_time(whole, 0)) {
      call = "varve_time(" + base::in_quotes(whole, '\'') + ")";
      break;
    }
  }
  return call + (in_ms ? " / 1000" : "");
}

std::string date_refusal(const std::string& column, const std::string& date, bool in_ms) {
  const std::string typed = date.starts_with('\'') ? date.substr(1, date.size() - 2) : "?";
  return column + " is an integer in " + (in_ms ? "milliseconds" : "microseconds") +
         " and cannot be compared with " + date + "; write " + time_expression(typed, in_ms);
}

Result<void> refuse_fault(const std::string& fault) {
  return fault.empty() ? Result<void>() : fail(ErrorCode::invalid_argument, "sql", "sql: " + fault);
}

bool is_time_column(const TableColumn& column) {
  return column.type == ColumnType::timestamp_us ||
         (column.type == ColumnType::uint64 && column.name.ends_with("_at"));
}

Result<void> check_time_operand(const TableColumn& column, sqlite3_value* value) {
  if (sqlite3_value_type(value) == SQLITE_TEXT && is_date_text(text_of(value))) {
    return refuse_fault(date_refusal(column.name, date_in_quotes(text_of(value)),
                                     column.type != ColumnType::timestamp_us));
  }
  return {};
}

}  // namespace varve::query
