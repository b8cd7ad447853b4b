// SPDX-License-Identifier: MIT OR Apache-2.0
// The virtual table module: tables of a store inside a SQLite connection.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "query/module/constraint.hpp"
#include "query/module/time_units.hpp"
#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// One scan that a statement would make, for `--plan`.
struct PlannedScan {
  TableKind table = TableKind::log;
  std::vector<std::string> columns;  // used
  Predicate predicate;               // pushed down
  bool empty = false;                // no row can match
  bool countable = false;            // what is used can be counted by the decoders
  Json plan;                         // the format's
};

// What the tables of one connection tell their owner. Lives longer than the connection.
class TableObserver {
 public:
  virtual ~TableObserver() = default;
  // Findings on the way of a scan, as they are met. An error ends the query with its text.
  virtual Result<void> found(Finding finding) = 0;

  // Set by the owner.
  // Not null: scans are not run but noted there, and have no rows.
  std::vector<PlannedScan>* planning = nullptr;
  // With a value: tables give, where they can (row_counts.hpp), a row a value and put there how
  // many rows it stands for. One cursor at a time.
  std::optional<std::int64_t> row_weight;
  // Whether the statement being compiled may hide a collation in a row value (sql_text.hpp).
  bool names_collation = false;
  // Whether the owner checks the units of a statement's times. Otherwise each table checks its own.
  bool checks_units = false;

  // Set by the tables.
  Verdict verdict = Verdict::clean;  // the worst of the scans that came to their end
  std::optional<Error> error;        // what a scan failed with; the query fails too
  TableShapes shapes;                // of the tables that have this observer
  // Each cursor has a share of it while it scans without a filter.
  std::shared_ptr<const void> open_scans = std::make_shared<char>();
};

// Adds a table of a store to a connection. Gives SQLite's result code. `tables` and `observer`
// outlive the connection.
int add_table(sqlite3* connection, const std::string& name, StoreTables& tables, TableKind kind,
              TableObserver& observer);

}  // namespace varve::query
