// SPDX-License-Identifier: MIT OR Apache-2.0
// An indexed copy of the rows that one loop of a statement would otherwise scan again and again.
#pragma once

#include <functional>
#include <map>

#include "query/module/constraint.hpp"
#include "query/module/scratch_database.hpp"

namespace varve::query {

// Errors: io, with the reason "scratch".
class TableCopy {
 public:
  // Sets the result to a column of the row that is being added.
  using Cell = std::function<void(sqlite3_context* result, std::size_t column)>;

  // `keys` marks the plan's conditions that find() applies. The shape outlives the copy.
  TableCopy(const TableShape& shape, ScanPlan plan, std::vector<bool> keys)
      : shape_(shape), plan_(std::move(plan)), keys_(std::move(keys)) {}

  Result<void> begin(std::uint64_t memory_bytes, Cell cell);
  Result<void> add_row();
  Result<void> build_index();

  // Selects at least the rows that fulfil the key conditions; next() moves to each of them.
  Result<void> find(sqlite3_value** values);
  Result<bool> next();
  void give(sqlite3_context* result, std::size_t column) const;
  sqlite3_int64 row_id() const { return sqlite3_column_int64(found_, 0); }

 private:
  bool is_number(std::size_t column) const;
  std::string key_of(std::size_t column) const;

  const TableShape& shape_;
  ScanPlan plan_;
  std::vector<bool> keys_;
  Cell cell_;
  std::vector<int> places_;  // by column of the table: its place in a found row
  bool indexed_ = false;
  ScratchDatabase database_{"a temporary copy of a joined table"};
  Statement insert_;
  std::map<std::vector<bool>, Statement> selects_;  // by the conditions that they apply
  sqlite3_stmt* found_ = nullptr;
};

}  // namespace varve::query
