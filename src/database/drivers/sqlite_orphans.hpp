// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the row that violates a deferred foreign key of SQLite, without `pragma foreign_key_check`,
// which reads whole tables.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "database/drivers/foreign_keys.hpp"

namespace varve::database {

using WrittenRows = std::map<std::string, std::vector<std::int64_t>>;  // rowids, by table

// The parent that one of these rows lacks, or else a row of a table `without rowid`, whose writes
// SQLite does not report.
Result<std::optional<MissingParent>> find_sqlite_orphan(Database& database,
                                                        std::span<const ForeignKey> keys,
                                                        const WrittenRows& written);

}  // namespace varve::database
