// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/sqlite_functions.hpp"

#include <algorithm>
#include <new>
#include <utility>

#include "base/time_text.hpp"
#include "query/module/constraint.hpp"
#include "query/text_search.hpp"
#include "varve/file_system.hpp"

namespace varve::query {

namespace {

void return_text(sqlite3_context* context, const std::string& text) {
  sqlite3_result_text64(context, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

void call_casefold(sqlite3_context* context, sqlite3_value** values) {
  return_text(context, casefold(text_of(values[0])));
}

void call_icontains(sqlite3_context* context, sqlite3_value** values) {
  sqlite3_result_int(context, int{TextSearch(text_of(values[1])).found_in(text_of(values[0]))});
}

template <char from, char to>
void call_case_mapping(sqlite3_context* context, sqlite3_value** values) {
  std::string text = text_of(values[0]);
  bool& missed = *static_cast<bool*>(sqlite3_user_data(context));
  missed = missed || has_non_ascii_letter(text, from == 'A');
  for (char& c : text) {
    c = c >= from && c <= from + ('z' - 'a') ? static_cast<char>(c - from + to) : c;
  }
  return_text(context, text);
}

void call_varve_time(sqlite3_context* context, sqlite3_value** values) {
  const std::string text = text_of(values[0]);
  const auto about = [&](std::string_view remark) {
    return "varve_time('" + text.substr(0, 64) + "'): " + std::string(remark);
  };
  const auto time = base::parse_typed_time(text, io::system_environment().now_us());
  if (!time) {
    sqlite3_result_error(context, about(base::time_refusal(text)).c_str(), -1);
    return;
  }
  if (!time->warning.empty()) {
    (*static_cast<const WarnOfTime*>(sqlite3_user_data(context)))(about(time->warning));
  }
  sqlite3_result_int64(context, time->microseconds);
}

// The function is null if any argument is.
template <auto call>
void call_unless_null(sqlite3_context* context, int count, sqlite3_value** values) try {
  if (std::ranges::count(values, values + count, SQLITE_NULL, sqlite3_value_type) == 0) {
    call(context, values);
  }
} catch (const std::bad_alloc&) {
  sqlite3_result_error_nomem(context);
}

template <auto call>
int add_text_function(sqlite3* connection, const char* name, int arguments, void* data = nullptr) {
  return sqlite3_create_function(connection, name, arguments,
                                 SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, data,
                                 call_unless_null<call>, nullptr, nullptr);
}

// The host of the extension may have its own function of that name, which must stay.
bool compiles_on(sqlite3* connection, const char* statement) {
  sqlite3_stmt* compiled = nullptr;
  sqlite3_prepare_v2(connection, statement, -1, &compiled, nullptr);
  return Statement(compiled) != nullptr;
}

}  // namespace

int add_time_function(sqlite3* connection, WarnOfTime warn) {
  // DETERMINISTIC makes SQLite evaluate '1h ago' once per run instead of once per row. DIRECTONLY
  // keeps the function out of indexes and generated columns, where its result would go stale.
  return sqlite3_create_function_v2(
      connection, "varve_time", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY,
      new WarnOfTime(std::move(warn)), call_unless_null<call_varve_time>, nullptr, nullptr,
      [](void* owned) { delete static_cast<WarnOfTime*>(owned); });
}

int add_text_functions(sqlite3* connection) {
  const int rc = compiles_on(connection, "select casefold('')")
                     ? SQLITE_OK
                     : add_text_function<call_casefold>(connection, "casefold", 1);
  return rc != SQLITE_OK || compiles_on(connection, "select icontains('', '')")
             ? rc
             : add_text_function<call_icontains>(connection, "icontains", 2);
}

int watch_case_mapping(sqlite3* connection, bool& missed) {
  if (sqlite3_compileoption_used("ENABLE_ICU") != 0) {
    return SQLITE_OK;  // its own functions know every letter
  }
  const int rc = add_text_function<call_case_mapping<'A', 'a'>>(connection, "lower", 1, &missed);
  return rc != SQLITE_OK
             ? rc
             : add_text_function<call_case_mapping<'a', 'A'>>(connection, "upper", 1, &missed);
}

}  // namespace varve::query
