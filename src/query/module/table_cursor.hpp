// SPDX-License-Identifier: MIT OR Apache-2.0
// A table and its cursors, as the module's callbacks see them.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "query/module/group_counts.hpp"
#include "query/module/sqlite_module.hpp"
#include "query/module/table_copy.hpp"
#include "query/row_counts.hpp"

namespace varve::query {

// The module's callbacks but those that make a table: xCreate, xConnect.
sqlite3_module table_callbacks();
// Tells SQLite the columns. Gives its result code; *error gets a text of its own allocator.
int declare_table(sqlite3* connection, const TableShape& shape, char** error, bool with_key = true);

class Cursor;

class Table : public sqlite3_vtab {
 public:
  Table(sqlite3* connection, StoreTables& tables, TableObserver& observer, TableKind kind)
      : sqlite3_vtab{}, connection_(connection), tables_(tables), observer_(observer), kind_(kind) {
    observer.shapes[static_cast<sqlite3_vtab*>(this)] = &shape();
  }
  virtual ~Table() = default;

  sqlite3* connection() const { return connection_; }
  StoreTables& tables() { return tables_; }
  TableObserver& observer() { return observer_; }
  TableKind kind() const { return kind_; }
  const TableShape& shape() const { return tables_.shape(kind_); }
  // Keeps the text for SQLite, which prints it; gives SQLITE_ERROR.
  int fail(const Error& error);
  // A number that tells a plan from the table's other plans.
  int number_plan() { return static_cast<int>(++plans_ % INT32_MAX); }

 private:
  friend class Cursor;
  Cursor* unused_cursor_ = nullptr;  // the one opened last, until its first scan
  std::uint64_t plans_ = 0;
  sqlite3* connection_;
  StoreTables& tables_;
  TableObserver& observer_;
  TableKind kind_;
};

// SQLite starts a cursor again for each row of an outer loop. The first scans of such a loop read
// the store, while they are few and narrow. All others are answered from one TableCopy.
class Cursor : public sqlite3_vtab_cursor {
 public:
  explicit Cursor(Table& table);
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;
  ~Cursor();

  int filter(int plan_number, const char* plan_text, sqlite3_value** values);
  int next();
  bool at_end() const { return at_end_; }
  int column(sqlite3_context* context, std::size_t at) const;
  sqlite3_int64 row_id() const { return copy_ != nullptr ? copy_->row_id() : row_id_; }

 private:
  // The scans of one plan.
  struct Loop {
    ScanPlan plan;
    std::uint64_t scans = 0;
    std::uint64_t first_bytes_read = 0;                // by the process, when the cursor was opened
    std::vector<std::optional<std::string>> operands;  // of the first scan, by condition
    std::vector<bool> varies;                          // by condition
    std::unique_ptr<TableCopy> copy;
  };

  Result<void> start_loop(int plan_number, const char* plan_text, sqlite3_value** values);
  Result<void> advance();
  void note_operands(Loop& loop, sqlite3_value** values) const;
  bool needs_copy(const Loop& loop, sqlite3_value** values) const;
  bool reads_most_of_table(const ScanPlan& plan, sqlite3_value** values) const;
  Result<void> make_copy(Loop& loop, sqlite3_value** values);
  Result<void> start_scan(const ScanPlan& plan, sqlite3_value** values);
  void sort_batch();
  Result<void> fetch();
  Result<void> fetch_groups(std::vector<OrderTerm> columns);
  Result<void> next_group();
  void weigh_row();
  // The next batch of the stream; nullopt at its end, which the observer is told.
  Result<std::optional<Batch>> next_batch(TableStream& stream);
  // SQLite's result code. An error ends the scan.
  int conclude(const Result<void>& outcome);
  Result<void> note(const ScanPlan& plan, const std::optional<TableRequest>& request);
  void split_lines();
  void keep_arguments(const ScanPlan& plan, sqlite3_value** values);
  void give_argument(sqlite3_context* context, std::size_t at) const;

  Table& table_;
  std::uint64_t first_bytes_read_;
  std::map<int, Loop> loops_;  // by the plan's number
  TableCopy* copy_ = nullptr;  // if it has the current row
  int direction_ = 0;          // as in ScanPlan
  std::vector<std::size_t>
      sorted_;  // the batch's rows in that direction; empty if they are already
  std::shared_ptr<StoreView> view_;       // of all its scans: a join makes many
  std::unique_ptr<CountMapper> counter_;  // of the stream, if the connection counts
  std::unique_ptr<TableStream> stream_;
  std::shared_ptr<const void> open_scan_;  // see TableObserver::open_scans
  bool lines_wanted_ = false;
  std::vector<std::pair<std::size_t, std::string>>
      arguments_;  // by column, of those with one value
  Batch batch_;
  std::vector<std::string_view> lines_;  // of the batch
  std::size_t row_ = 0;                  // in the batch
  sqlite3_int64 row_id_ = 0;             // from 1, in the order of the scan
  bool at_end_ = true;
  // In place of the batch's rows, if the connection counts.
  std::vector<CountedRow> counts_;
  std::unique_ptr<GroupCounts> groups_;  // in place of all rows, if the statement also groups
};

}  // namespace varve::query
