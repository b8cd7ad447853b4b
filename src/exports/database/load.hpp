// SPDX-License-Identifier: MIT OR Apache-2.0
// Fills a database's tables from one snapshot of the store, within the caller's transaction.
#pragma once

#include "exports/database/export_database.hpp"
#include "exports/database/writer.hpp"

namespace varve::exports {

struct DatabaseLoad {
  store::ChangeFeed& feed;
  const DatabaseLayout& layout;
  Database& database;
  DatabaseWriter& writer;
  FindingSink& findings;
  DatabaseCounters& counters;
  Predicate rows;
  model::Snapshot snapshot = nullptr;

  // Fills a table that was just created, and adds its indexes.
  Result<void> fill(std::size_t table);
  // Puts every live record of a table.
  Result<void> refresh(std::size_t table);
  // Replays the handles and statuses. `with_ends` also lists each row that the log ends somewhere.
  Result<void> replay(bool with_ends);
  // Makes the tables agree with the store, except for the rows that it cannot know about: those
  // from before its start and in its gaps. They go only if the log deletes them.
  Result<void> reconcile();
};

}  // namespace varve::exports
