// SPDX-License-Identifier: MIT OR Apache-2.0
// The connection and the statement behind sql.hpp.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "query/module/sqlite_functions.hpp"
#include "query/module/sqlite_module.hpp"
#include "query/result_type.hpp"
#include "query/session/name_binding.hpp"
#include "query/session/sqlite_scratch.hpp"

namespace varve::query {

// Passes on what scans find, each finding once although a join may scan a table many times.
class SqlObserver final : public TableObserver {
 public:
  // `planned`: where scans are noted instead of being run; may be null.
  SqlObserver(FindingSink& findings, std::vector<PlannedScan>* planned) : findings_(findings) {
    planning = planned;
    checks_units = true;
  }
  Result<void> found(Finding finding) override;

 private:
  FindingSink& findings_;
  std::unordered_set<std::string> told_;
};

// A database in memory with the tables and views of a store, where nothing can be written,
// attached or loaded.
class SqlConnection {
 public:
  static Result<std::unique_ptr<SqlConnection>> open(StoreTables& tables, SqlObserver& observer);
  ~SqlConnection();
  SqlConnection(const SqlConnection&) = delete;
  SqlConnection& operator=(const SqlConnection&) = delete;

  // The one reading statement that the text is.
  Result<Statement> prepare(std::string_view text);
  // Whether the statement, here, does nothing but count.
  bool only_counts(std::string_view statement) const;
  StatementTrace trace(std::string_view statement) const {
    return trace_statement(connection_, statement, observer_.shapes);
  }
  // Fails if the prepared statement would give a wrong answer. Notes the warnings about it.
  Result<StatementTrace> check(std::string_view statement);
  // A statement to run in place of a prepared one, with other names for its columns
  // (distinct_count.hpp); null if the prepared one is as good.
  Result<Statement> prepare_substitute(std::string_view statement);
  // True if there is a row; false at the end.
  Result<bool> step(sqlite3_stmt* statement);
  // The warnings that check() and step() have noted since the last call. Each comes once.
  std::span<const std::string> take_warnings();
  // The type of a result column that is a column of a table, times apart.
  ResultType declared_type(sqlite3_stmt* statement, int column) const;

 private:
  // The tables of a join and their folds need the rest of the memory.
  SqlConnection(StoreTables& tables, SqlObserver& observer)
      : tables_(tables),
        observer_(observer),
        scratch_(tables.source().request.max_memory_bytes / 4) {}
  // The error for a result code of SQLite, unless that is SQLITE_OK.
  Result<void> require_ok(int code) const;
  Result<void> execute(const std::string& text);
  Result<void> add_table(const std::string& name, StoreTables& tables, TableKind kind);
  // Opens and adds the named tables that the statement may use, in place of earlier ones.
  // `extra_columns`: see with_extra_columns(); nullopt for all.
  Result<void> add_named_tables(std::string_view statement,
                                std::optional<std::string_view> extra_columns);
  std::unexpected<Error> error(int code, std::string_view statement = {}) const;
  void warn(std::string_view text);

  // How often a statement names each column, by table and column.
  using ColumnReads = std::map<std::pair<std::string, std::string>, int>;
  ColumnReads reads_of(std::string_view statement);
  // A connection in which the tables of this one are empty, and have only ordinary columns.
  Result<std::unique_ptr<SqlConnection>> open_model(std::string_view statement,
                                                    const std::vector<WithheldColumn>& withheld,
                                                    Naming naming, SqlObserver& observer) const;
  Result<void> check_names(std::string_view statement);

  StoreTables& tables_;
  SqlObserver& observer_;
  SqliteScratch scratch_;
  std::map<std::string, const TableShape*> shapes_;  // by the table's name
  bool missed_case_ = false;
  std::vector<NamedTable> named_;
  std::vector<std::unique_ptr<StoreTables>> opened_;
  std::string table_names_;
  std::vector<std::string> warnings_;
  std::size_t taken_warnings_ = 0;
  bool has_time_warning_ = false;
  bool has_scratch_directory_ = false;
  sqlite3* connection_ = nullptr;
};

}  // namespace varve::query
