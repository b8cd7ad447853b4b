// SPDX-License-Identifier: MIT OR Apache-2.0
// A replacement for SQLite's count(distinct ...), which keeps its values in a B-tree. Once that has
// outgrown memory, it writes a page for most rows. The replacement sorts what does not fit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "query/sqlite_api.hpp"
#include "varve/result.hpp"

namespace varve::query {

// Adds the replacement to the connection, and returns the statement with calls of it. Its result
// differs only in the names of its columns. nullopt if there is nothing to replace.
//
// All calls together use about `memory_bytes`. A failure of their scratch files is stored in
// `error`, which outlives the connection.
Result<std::optional<std::string>> replace_distinct_counts(sqlite3* connection,
                                                           std::string_view statement,
                                                           std::uint64_t memory_bytes,
                                                           std::optional<Error>& error);

}  // namespace varve::query
