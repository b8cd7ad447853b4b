// SPDX-License-Identifier: MIT OR Apache-2.0
// Varve's functions in SQLite. Each call here returns SQLite's result code.
#pragma once

#include <functional>
#include <string>

#include "query/sqlite_api.hpp"

namespace varve::query {

inline constexpr const char* k_ascii_case_warning =
    "SQLite's like, nocase, lower() and upper() know the case of ASCII letters only; for every "
    "language, "
    "use icontains(text, 'word') or casefold(text)";

// Registers varve_time(TEXT): any time that `--since` accepts, in microseconds since 1970. Text
// that is not a time fails the statement. `warn` is called for text that probably means another
// time.
using WarnOfTime = std::function<void(const std::string&)>;
int add_time_function(sqlite3* connection, WarnOfTime warn);

// Registers casefold(TEXT) and icontains(TEXT, NEEDLE).
int add_text_functions(sqlite3* connection);

// Replaces lower() and upper() by functions with the same results, which set `missed` when they
// leave a letter unchanged. It outlives the connection.
int watch_case_mapping(sqlite3* connection, bool& missed);

}  // namespace varve::query
