// SPDX-License-Identifier: MIT OR Apache-2.0
// The SQL function varve_time(TEXT): any time that `--since` accepts, in microseconds since 1970.
#pragma once

#include <functional>
#include <string>

#include "query/sqlite_api.hpp"

namespace varve::query {

// Registers the function and returns SQLite's result code. NULL gives NULL, and text that is not a
// time fails the statement. `warn` is called for text that probably means a different time.
int add_time_function(sqlite3* connection, std::function<void(const std::string&)> warn);

}  // namespace varve::query
