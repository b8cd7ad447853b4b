// SPDX-License-Identifier: MIT OR Apache-2.0
// A consumer's batch. Its commit costs a sync, so it is gathered from as many reads as it takes.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "arena/log/frame_reader.hpp"
#include "base/bytes.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena {

// Consecutive records, and the memory of their payloads. Which records fit depends only on their
// sizes, and not on how they were divided among the reads.
class ConsumerBatch {
 public:
  // Reading this much takes longer than a sync, so a larger batch would gain little.
  static constexpr std::size_t k_max_bytes = std::size_t{16} << 20;
  // Counted for each record, which bounds a batch of tiny ones.
  static constexpr std::size_t k_record_overhead_bytes = 64;

  // Appends as many of `records` as fit, and returns whether all did. An empty batch accepts one
  // record of any size. `source` has just read them. If they fill much of its memory, the batch
  // keeps that reader instead of copying them, and leaves another in its place.
  bool add(std::span<const NumberedRecord> records, FrameReader& source);
  // Keeps the readers for the next batch, since new memory would cost more than the copies.
  void clear();
  // Valid until the batch changes.
  std::span<const NumberedRecord> records() const { return records_; }

 private:
  void add_copies(std::span<const NumberedRecord> records, std::size_t payload_bytes);

  std::vector<NumberedRecord> records_;
  std::vector<base::Bytes> copies_;  // one buffer per add(), so that none has to move
  std::vector<FrameReader> readers_;
  std::size_t used_readers_ = 0;  // the first of those, which have payloads of this batch
  std::size_t used_bytes_ = 0;
};

}  // namespace varve::arena
