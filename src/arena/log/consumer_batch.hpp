// SPDX-License-Identifier: MIT OR Apache-2.0
// A consumer's batch. Its commit costs a sync, so it is gathered from as many reads as it takes.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/bytes.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena {

// Consecutive records with copies of their payloads. Which records fit depends only on their sizes,
// and not on how they were divided among the reads.
class ConsumerBatch {
 public:
  // Reading this much takes longer than a sync, so a larger batch would gain little.
  static constexpr std::size_t k_max_bytes = std::size_t{16} << 20;
  // Counted for each record, which bounds a batch of tiny ones.
  static constexpr std::size_t k_record_overhead_bytes = 64;

  // Appends as many of `records` as fit, and returns whether all did. An empty batch accepts one
  // record of any size.
  bool add(std::span<const NumberedRecord> records);
  // Valid until the batch changes.
  std::span<const NumberedRecord> records() const { return records_; }

 private:
  std::vector<NumberedRecord> records_;
  std::vector<base::Bytes> payloads_;  // one buffer per add(), so that none has to move
  std::size_t used_bytes_ = 0;
};

}  // namespace varve::arena
