// SPDX-License-Identifier: MIT OR Apache-2.0
// What a load may take from an archive that has gaps, or that was restored:
//
// 1. Compare the database's cursor with the archive, and choose the rows that the load reads.
// 2. Judge each gap (gaps.hpp), and guard the rows that the database may know better.
// 3. List the gaps that the load passes, and the times that a new table misses.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>

#include "database/load.hpp"

namespace varve::database {

struct LoadPlan {
  model::Cursor cursor;                // where the feed continues
  std::set<std::string> settled_gaps;  // the warnings of the gaps that are refetched or accepted
  // The archive has all later events that the database has read. Only with a keeper, which may
  // fetch the earlier ones, and only if a table has new columns.
  std::optional<std::int64_t> incomplete_until_us;
};

// Sets the snapshot, the rows and the guards of `load`, and changes no table. `place` is the
// database's cursor, which a new one lacks, and `needs` is by table. Fails if the load could undo
// changes that the database has read, and the options do not say which side to trust.
Result<LoadPlan> plan_load(DatabaseLoad& load, const std::optional<model::Cursor>& place,
                           std::span<const TableNeed> needs);

}  // namespace varve::database
