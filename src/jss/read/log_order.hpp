// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether the blocks of a log follow each other in seq. Where they do not, such as behind an old
// copy of a segment under a later name, the last row of a path is not its newest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jss/read/archive.hpp"
#include "varve/batch.hpp"

namespace varve::jss {

// The rows of one block, or those of them that a filter let through: at least one.
struct BlockRows {
  std::string segment;  // its label
  std::uint32_t block = 0;
  std::uint64_t min_seq = 0;
  std::uint64_t max_seq = 0;
  std::int64_t first_time_us = 0;  // of the rows with those two numbers
  std::int64_t last_time_us = 0;
};

// The rows of a block, of which a batch with the column seq consists, from the oldest to the
// newest: the format lets them stand in any order.
std::vector<std::size_t> rows_by_seq(const Batch& batch);
std::vector<std::size_t> rows_by_seq(const std::uint64_t* seq, std::size_t count);

// Takes the blocks of one scan of the log, in its order or wholly against it.
class LogOrder {
 public:
  // `folder`: what precedes a segment's label in messages; nullopt if the store is one file.
  LogOrder(std::optional<std::string> folder, bool reverse)
      : folder_(std::move(folder)), reverse_(reverse) {}
  explicit LogOrder(const Archive& archive, bool reverse = false);

  // ErrorCode::damaged if one block begins at or below the last seq of another that stands before
  // it. Only blocks are compared: the format lets rows within one stand in any order.
  Result<void> follow(BlockRows rows);
  // The same for a batch, which must have the columns seq, at.segment and at.block.
  Result<void> follow(const Batch& batch);
  // The seq from which on no row was taken yet; 0 at the beginning. Not against the order.
  std::uint64_t next_seq() const { return last_ ? last_->max_seq + 1 : 0; }
  const std::optional<BlockRows>& last() const { return last_; }

 private:
  std::optional<std::string> folder_;
  bool reverse_;
  std::optional<BlockRows> last_;  // of those in order, the furthest one
};

}  // namespace varve::jss
