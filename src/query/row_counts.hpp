// SPDX-License-Identifier: MIT OR Apache-2.0
// Counting rows batch by batch where a statement wants nothing of them but how many there are, in
// all or for each value of some columns: `select kind, collection, count(*) from log group by 1,
// 2`. The threads that decode count too, and SQLite sees a row a value instead of a row a record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "query/module/constraint.hpp"
#include "query/sqlite_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// Counts the values of columns of a batch (of none: its rows) into Batch::mapped, in place of the
// rows.
class CountMapper final : public BatchMapper {
 public:
  // `columns` are of the schema, of type text.
  explicit CountMapper(std::vector<std::size_t> columns) : columns_(std::move(columns)) {}
  void map(Batch& batch) const override;

 private:
  std::vector<std::size_t> columns_;
};

// The values of the counted columns that stand together in a row; null where the column is.
using CountedValues = std::vector<std::optional<std::string>>;

// What is counted, over all batches.
class RowCounts {
 public:
  // Takes what a CountMapper made of a batch. False if counting does not pay, since there are
  // nearly as many values as rows, or more than are to be held; or if there is a value that SQLite
  // would not order as its bytes. Count row by row then.
  bool add(const Batch& batch);
  // Once behind the last batch. In the order of SQLite.
  std::vector<std::pair<CountedValues, std::int64_t>> take();

 private:
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  std::unordered_map<std::string, std::int64_t, Hash, std::equal_to<>> counts_;  // by key
  std::size_t bytes_ = 0;
  std::uint64_t rows_ = 0;
};

// The columns whose values are to be told apart, those that order first, if the plan can be
// counted: all that are used are of type text.
std::optional<std::vector<std::size_t>> counted_columns(const TableShape& shape,
                                                        const ScanPlan& plan);

// Whether the program of a statement, in a connection whose tables count, does nothing with the
// rows of its one table but count them.
bool only_counts(sqlite3* connection, std::string_view statement);

// Puts a `count(*)` into the connection that adds *weight for each row.
int add_weighted_count(sqlite3* connection, const std::int64_t* weight);

}  // namespace varve::query
