// SPDX-License-Identifier: MIT OR Apache-2.0
// The number of rows for each combination of values of some text columns, in SQLite's order.
//
// Counts that outgrow their memory move to a scratch database, and counting starts again. A
// combination can then occur several times in a row, which SQLite adds up.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/highest_by_key.hpp"
#include "query/module/scratch_database.hpp"

namespace varve::query {

// Appends a key of the row's values. Keys compare bytewise as SQLite orders the values.
void append_group_key(std::string& key, const Batch& batch, std::size_t row,
                      std::span<const OrderTerm> columns);

// Errors are those of ScratchDatabase.
class GroupCounts {
 public:
  GroupCounts(std::vector<OrderTerm> columns, std::uint64_t memory_bytes)
      : columns_(std::move(columns)), memory_bytes_(memory_bytes), values_(columns_.size()) {}

  Result<void> add(const Batch& batch, std::size_t row, std::int64_t count);
  // Ends the input.
  Result<void> sort();

  // Moves to the first or next combination. False after the last.
  Result<bool> next();
  std::int64_t count() const { return count_; }
  // `column` is one of the constructor's.
  const std::optional<std::string>& value(std::size_t column) const;

 private:
  void sort_memory();
  Result<void> spill();
  void decode(std::string_view key);

  std::vector<OrderTerm> columns_;
  std::uint64_t memory_bytes_;
  std::string key_;
  base::HighestByKey counts_;
  std::vector<std::pair<std::string_view, std::uint64_t>> sorted_;  // refers to counts_
  std::size_t next_ = 0;                                            // in sorted_

  ScratchDatabase spilled_{"the counts of the groups"};
  Statement select_;  // takes the place of sorted_ if anything was spilled

  std::vector<std::optional<std::string>> values_;  // as columns_
  std::int64_t count_ = 0;
};

}  // namespace varve::query
