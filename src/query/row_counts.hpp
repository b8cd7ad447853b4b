// SPDX-License-Identifier: MIT OR Apache-2.0
// Counting rows batch by batch where a statement wants nothing of them but how many there are, in
// all or for each value of some columns: `select kind, collection, count(*) from log group by 1,
// 2`. The threads that decode count too, and SQLite sees a row a value instead of a row a record.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "query/module/constraint.hpp"
#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// The first row of a batch that has some values, and how many rows have them.
struct CountedRow {
  std::size_t row = 0;
  std::int64_t count = 0;
};

// Counts the values of columns of a batch (of none: its rows) into Batch::mapped. Where most values
// differ, counting costs more than it saves, so it then leaves the next batches uncounted.
class CountMapper final : public BatchMapper {
 public:
  // `columns` are of the schema, of type text.
  explicit CountMapper(std::vector<OrderTerm> columns) : columns_(std::move(columns)) {}
  void map(Batch& batch) const override;
  // Of a mapped batch, in its order. The same values may occur several times.
  static std::vector<CountedRow> counts_of(const Batch& batch);

 private:
  std::vector<OrderTerm> columns_;
  mutable std::atomic<int> uncounted_batches_ = 0;  // before the next attempt
};

// The columns whose values are to be distinguished, those that order first, if the plan can be
// counted: all that are used are of type text. Groups are counted before SQLite tests the other
// columns, so those must have few values or be filters of the scan.
std::optional<std::vector<OrderTerm>> counted_columns(const TableShape& shape,
                                                      const ScanPlan& plan);

// Whether the program of a statement, in a connection whose tables count, does nothing with the
// rows of its one table but count them.
bool only_counts(sqlite3* connection, std::string_view statement);

// Puts a `count(*)` into the connection that adds *weight for each row.
int add_weighted_count(sqlite3* connection, const std::int64_t* weight);

}  // namespace varve::query
