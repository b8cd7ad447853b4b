// SPDX-License-Identifier: MIT OR Apache-2.0
// A DuckDB database that is set up for one statement over the tables that SQLite has.
//
// 1. Each table that the statement may name becomes a view over a table function.
// 2. The database is cut off from files, except its scratch directory and those the user names.
//    Names that miss a column on request are found (name_binding.hpp).
// 3. The statement is planned over empty tables that hide those views (duckdb_plan.hpp), and the
//    functions get its conditions. The transaction stays open, so that now() keeps its value.
//    A table that is named several times is offered once for each mention (duckdb_mentions.hpp).
// 4. The settings are locked.
// 5. Limits (duckdb_scans.cpp) and keys (duckdb_lookups.cpp) narrow the scans further.
#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "encoders/parquet/duckdb_database.hpp"
#include "query/duckdb_plan.hpp"
#include "query/session/duckdb_keys.hpp"
#include "query/session/sql_connection.hpp"

namespace varve::query {

// For one thread. The source and the sink outlive it.
class DuckdbSession {
 public:
  DuckdbSession(const StoreSource& source, FindingSink& findings)
      : source_(source), findings_(findings), observer_(held_, nullptr) {}

  Result<void> prepare(std::string_view statement);
  // Step 5, which reads the store.
  Result<void> reduce_scans();
  // What to run in place of the prepared statement. It has the same result, except for the names of
  // its columns.
  const std::string& runnable() const { return runnable_; }
  output::DuckdbDatabase& database() { return *database_; }
  // What the statement will read of each table.
  Result<std::vector<PlannedScan>> scans();
  // See misleading_comparisons() and binding_warning().
  std::vector<std::string> doubts() const;
  // Whether a text constant of the prepared statement, once folded, may contain `part`.
  bool may_have_text(std::string_view part) const;
  // Passes on what the scans have found so far.
  void report_findings();
  // Ends the scans, whose results must have been destroyed. Returns their verdict, or the error
  // behind `outcome`, which is that of the statement.
  Result<Verdict> finish(const Result<void>& outcome);

 private:
  struct Offered {
    std::string name;
    std::shared_ptr<StoreTables> tables;
    TableKind kind = TableKind::log;
    std::optional<TableUse> use = {};
    // If set, the table is the union of these lookups, which may be none, and use->predicate is
    // idle.
    std::optional<std::vector<Predicate>> lookups = {};
    bool counted = false;  // from the indexes
    bool reverse = false;
    std::uint64_t enough_rows = 0;                                 // as in DuckdbTable
    std::unique_ptr<std::shared_ptr<TableStream>> continued = {};  // likewise
    bool copied = false;                                           // into a temporary table
    bool has_too_many_rows = false;                                // to take a join's keys from

    const TableShape& shape() const { return tables->shape(kind); }
    // As far as the plan shows. The statement uses the table.
    bool has_few_rows() const;
  };

  // Mentions of one table that one scan serves.
  struct SharedScan {
    std::vector<Offered*> mentions;
    TableUse use;  // of them all
  };

  enum class KeySources : std::uint8_t { constants, tables };

  static std::string call_of_table(const std::string& name);
  // The values of a query's one text column, without nulls.
  Result<std::vector<std::string>> texts(const std::string& query);
  Result<std::string> single_text(const std::string& query);

  Result<void> add_table(Offered offered);
  // `extra_columns`: see with_extra_columns().
  Result<void> open(std::string_view statement, std::string_view extra_columns);
  Result<void> configure();
  Result<void> add_tables(std::string_view statement, std::string_view extra_columns);
  Result<void> add_empty_table(const Offered& table, const std::vector<WithheldColumn>& added = {},
                               Naming naming = Naming::as_run);
  Result<void> check_names(std::string_view statement);
  Result<std::string> optimized_plan(std::string_view statement);
  Result<void> plan_over_empty_tables();
  // Replaces runnable_ and plan_ if the statement names a table of an archive more than once.
  Result<void> separate_mentions();
  Result<void> push_down();
  Result<void> count_from_indexes(Offered& log);

  // duckdb_scans.cpp
  std::vector<Offered*> scanned_tables();
  // A query for the rows of the table's function. Columns that the statement does not use are null.
  static std::string used_rows(const Offered& table);
  // The clause that orders the rows as the table's scan does.
  static std::string order_by_seq(const Offered& table);
  // `clauses` may order and limit the rows of a table without `lookups`.
  Result<void> copy_table(Offered& table, const std::string& clauses = "");
  Result<void> copy_lookups(Offered& table);
  Result<void> end_early(Offered& table);
  Result<void> copy_leading_rows(Offered& table);
  Result<std::uint64_t> single_count(const std::string& query);
  // The scans that remain for the tables without a copy.
  std::vector<SharedScan> shared_scans();

  // duckdb_lookups.cpp
  Result<void> narrow_by_keys(KeySources allowed);
  Result<void> narrow_table(Offered& table, KeySources allowed);
  // Lookups that together find every row that matters to the scan; nullopt if there are none such.
  Result<std::optional<std::vector<Predicate>>> lookups_of_scan(Offered& table, const ScanUse& scan,
                                                                KeySources allowed);
  Result<std::optional<std::vector<Predicate>>> lookups_of_condition(Offered& table,
                                                                     const ScanUse& scan,
                                                                     const KeyCondition& condition);
  // The table of that column; null unless it has few rows.
  Offered* find_key_source(ScanColumn source);
  Result<void> copy_few_rows(Offered& table);
  // Reads the column's table. False if the keys cannot be a filter.
  Result<bool> add_keys(ScanColumn source, std::set<std::string>& keys);

  // More accounts than this occur in most blocks.
  static constexpr std::uint64_t k_max_join_keys = 256;
  static constexpr std::size_t k_max_held_findings = 100'000;

  const StoreSource& source_;
  FindingSink& findings_;
  std::string statement_;
  std::string runnable_;
  std::string table_names_;
  std::list<Offered> offered_;  // the table functions refer to its elements
  std::vector<WithheldColumn> withheld_;
  std::string binding_warning_;
  std::string plan_;
  std::vector<KeyCondition> conditions_;  // of plan_
  bool planned_ = false;
  std::atomic<bool> scan_ended_ = false;  // a scan has reached the end of its table
  std::mutex mutex_;
  // The caller's sink is not thread-safe, so DuckDB's threads only hold findings.
  FindingList held_{k_max_held_findings};  // guarded by mutex_
  SqlObserver observer_;                   // guarded by mutex_ while database_ exists
  std::unique_ptr<output::DuckdbDatabase> database_;
};

}  // namespace varve::query
