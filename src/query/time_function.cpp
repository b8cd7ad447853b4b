// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/time_function.hpp"

#include <new>
#include <utility>

#include "base/time_text.hpp"
#include "query/constraint.hpp"
#include "varve/file_system.hpp"

namespace varve::query {

namespace {

using WarnOfTime = std::function<void(const std::string&)>;

void call_time_function(sqlite3_context* context, int, sqlite3_value** values) {
  if (sqlite3_value_type(values[0]) == SQLITE_NULL) {
    return;
  }
  try {
    const std::string text = text_of(values[0]);
    const auto about = [&](std::string_view remark) {
      return "varve_time('" + text.substr(0, 64) + "'): " + std::string(remark);
    };
    const auto time = base::parse_typed_time(text, io::system_environment().now_us());
    if (!time) {
      sqlite3_result_error(context, about(base::k_time_forms).c_str(), -1);
      return;
    }
    if (!time->warning.empty()) {
      (*static_cast<const WarnOfTime*>(sqlite3_user_data(context)))(about(time->warning));
    }
    sqlite3_result_int64(context, time->microseconds);
  } catch (const std::bad_alloc&) {
    sqlite3_result_error_nomem(context);
  }
}

}  // namespace

int add_time_function(sqlite3* connection, WarnOfTime warn) {
  // DETERMINISTIC makes SQLite evaluate '1h ago' once per run instead of once per row. DIRECTONLY
  // keeps the function out of indexes and generated columns, where its result would go stale.
  return sqlite3_create_function_v2(
      connection, "varve_time", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY,
      new WarnOfTime(std::move(warn)), call_time_function, nullptr, nullptr,
      [](void* owned) { delete static_cast<WarnOfTime*>(owned); });
}

}  // namespace varve::query
