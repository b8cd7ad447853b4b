// SPDX-License-Identifier: MIT OR Apache-2.0
// One SQL statement over one store, run by SQLite in a database of its own that can be read only.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "query/result_type.hpp"
#include "query/sql_parameters.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

class SqlSink {
 public:
  virtual ~SqlSink() = default;
  // Called once, before any row: the names as SQLite gives them, which may repeat.
  virtual Result<void> columns(std::span<const std::string> names) = 0;
  // False to stop.
  virtual Result<bool> row(std::span<const SqlValue> values) = 0;
  // Called for a part of the statement that probably does not do what was meant.
  virtual void warning(const std::string& /*text*/) {}
  // Called before columns() if times are integers: the microseconds per unit of each column, or 0.
  virtual void time_units(std::span<const std::int64_t> /*unit_us*/) {}
  // Called before columns() if the engine knows more about the columns than their values show.
  virtual void types(std::span<const ResultType> /*types*/) {}
};

// What the functions below take for a statement as a user writes it: with the values of its
// parameters, and with `.tables` and `describe` as queries.
Result<std::string> complete_statement(const StoreSource& source, std::string_view statement,
                                       SqlEngine engine, const SqlParameters& parameters);

// Runs the statement; gives the worst verdict of what its scans read. Findings on the way go to the
// sink, each once. Errors: invalid_argument, reason "sql", for a statement that SQLite refuses or
// that is not one reading statement; what a scan failed with.
Result<Verdict> run_sql(StoreTables& tables, std::string_view statement, FindingSink& findings,
                        SqlSink& sink);

// The same on DuckDB, in its dialect; output::load_duckdb must have succeeded. Lists and structs
// arrive as JSON text, and times as text in UTC.
Result<Verdict> run_duckdb_sql(const StoreSource& source, std::string_view statement,
                               FindingSink& findings, SqlSink& sink);

// What the statement would scan, as JSON (schema varve.sql-plan/1): the tables, the columns, what
// is pushed down, and the format's plan. Nothing is scanned; a scan inside a loop over the rows of
// another is only named by SQLite's own plan.
Result<Json> plan_sql(StoreTables& tables, std::string_view statement);
// The same for run_duckdb_sql. Mentions of a table that share a scan have one entry.
Result<Json> plan_duckdb_sql(const StoreSource& source, std::string_view statement);

struct PlannedScan;
Json plan_document(const StoreSource& source, const std::vector<PlannedScan>& scans,
                   bool counted_by_decoders, Json steps);

}  // namespace varve::query
