// SPDX-License-Identifier: MIT OR Apache-2.0
// A DuckDB database that is set up for one statement over the tables that SQLite has.
//
// 1. Each table that the statement may name becomes a view over a table function.
// 2. The database is cut off from files, except its scratch directory and those the user names.
//    Names that miss a column on request are found (name_binding.hpp).
// 3. The statement is planned over empty tables that hide those views (duckdb_plan.hpp), and the
//    functions get its conditions. The transaction stays open, so that now() keeps its value.
// 4. The settings are locked.
// 5. Limits and joins narrow the scans further (duckdb_scans.cpp).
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
#include "query/session/duckdb_joins.hpp"
#include "query/session/sql_connection.hpp"

namespace varve::query {

// For one thread. The source and the sink outlive it.
class DuckdbSession {
 public:
  DuckdbSession(const StoreSource& source, FindingSink& findings)
      : source_(source), findings_(findings), observer_(held_, nullptr) {}

  Result<void> prepare(std::string_view statement);
  // Step 5, which reads the store.
  Result<void> reduce_scans(std::string_view statement);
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
    bool counted = false;  // from the indexes
    bool reverse = false;
    std::uint64_t enough_rows = 0;                                 // as in DuckdbTable
    std::unique_ptr<std::shared_ptr<TableStream>> continued = {};  // likewise
    bool copied = false;                                           // into a temporary table
    bool has_too_many_rows = false;                                // to take a join's keys from

    // As far as the plan shows. The statement uses the table.
    bool has_few_rows() const;
  };

  struct KeySource {
    Offered* table = nullptr;
    const ScanUse* scan = nullptr;
    std::string column;
  };

  static std::string call_of_table(const std::string& name);
  // The values of a query's one text column, without nulls.
  Result<std::vector<std::string>> texts(const std::string& query);
  Result<std::string> single_text(const std::string& query);

  Result<void> add_table(Offered offered);
  // `extra_columns`: see with_extra_columns().
  Result<void> open(std::string_view statement, std::string_view extra_columns);
  Result<void> configure();
  Result<void> add_tables(std::string_view statement, std::string_view extra_columns);
  Result<void> add_empty_tables(const std::vector<WithheldColumn>& added, Naming naming);
  Result<void> check_names(std::string_view statement);
  Result<std::string> plan_over_empty_tables(std::string_view statement);
  Result<void> push_down(std::string_view statement);
  Result<void> count_from_indexes(Offered& log);

  // A query for the rows of the table's function. Columns that the statement does not use are null.
  static std::string used_rows(const Offered& table);
  // `clauses` may order and limit the rows.
  Result<void> copy_table(Offered& table, const std::string& clauses = "");
  Result<void> copy_few_rows(Offered& table);
  Result<void> drop_copy(Offered& table);
  Result<void> end_early(Offered& table, std::string_view statement);
  Result<void> copy_leading_rows(Offered& table, std::string_view statement);
  Result<std::uint64_t> single_count(const std::string& query);
  std::optional<KeySource> find_key_source(ScanColumn target, const std::vector<JoinKey>& joins);
  // False if the keys cannot be a filter.
  Result<bool> add_keys(const KeySource& from, std::set<std::string>& keys);
  // The values of a column that can matter to any scan of its table; nullopt if they may be many.
  Result<std::optional<std::set<std::string>>> joined_values(const TableUse& use,
                                                             std::size_t column,
                                                             const std::vector<JoinKey>& joins);
  // True if the table has got a filter, which happens at most once.
  Result<bool> narrow_by_joins(Offered& table, const std::vector<JoinKey>& joins);

  static constexpr std::size_t k_max_held_findings = 100'000;

  const StoreSource& source_;
  FindingSink& findings_;
  std::string statement_;
  std::string table_names_;
  std::list<Offered> offered_;  // the table functions refer to its elements
  std::vector<WithheldColumn> withheld_;
  std::string binding_warning_;
  std::string plan_;
  bool planned_ = false;
  std::atomic<bool> scan_ended_ = false;  // a scan has reached the end of its table
  std::mutex mutex_;
  // The caller's sink is not thread-safe, so DuckDB's threads only hold findings.
  FindingList held_{k_max_held_findings};  // guarded by mutex_
  SqlObserver observer_;                   // guarded by mutex_ while database_ exists
  std::unique_ptr<output::DuckdbDatabase> database_;
};

}  // namespace varve::query
