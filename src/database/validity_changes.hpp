// SPDX-License-Identifier: MIT OR Apache-2.0
// Reports what a check of existing rows has changed, and counts the rows that are invalid.
#pragma once

#include <cstdint>
#include <string>

#include "database/load.hpp"

namespace varve::database {

struct CheckOutcome {
  std::string message;
  InvalidTally invalid;  // without the rows that the feed is about to replace
};

// Describes the finished check of a table whose view hides rows, and which has `rows` rows.
// It runs in the caller's transaction, and writes only a temporary table.
Result<CheckOutcome> describe_check(const DatabaseLoad& loaded, std::size_t table,
                                    std::int64_t rows);

// Counts the invalid rows of a table whose view hides them.
Result<InvalidTally> count_invalid_rows(Database& database, const DatabaseLayout::Table& table);

}  // namespace varve::database
