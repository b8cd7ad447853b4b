// SPDX-License-Identifier: MIT OR Apache-2.0
// text_search.hpp as functions of SQLite. Both calls return SQLite's result code.
#pragma once

#include "query/sqlite_api.hpp"

namespace varve::query {

inline constexpr const char* k_ascii_case_warning =
    "SQLite's like, nocase, lower() and upper() know the case of ASCII letters only; for every "
    "language, "
    "use icontains(text, 'word') or casefold(text)";

// Registers casefold(TEXT) and icontains(TEXT, NEEDLE).
int add_text_functions(sqlite3* connection);

// Replaces lower() and upper() by functions with the same results, which set `missed` when they
// leave a letter unchanged. It outlives the connection.
int watch_case_mapping(sqlite3* connection, bool& missed);

}  // namespace varve::query
