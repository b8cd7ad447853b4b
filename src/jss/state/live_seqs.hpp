// SPDX-License-Identifier: MIT OR Apache-2.0
// The seqs of the records that a sort has left, in about two bytes each.
#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>
#include <vector>

#include "jss/state/live_records.hpp"

namespace varve::jss {

// The const functions may be called from several threads.
class LiveSeqs {
 public:
  // Ends the input of `records`. ErrorCode::limit if the set needs more than `max_bytes`.
  static Result<LiveSeqs> of(LiveRecords& records,
                             const std::function<bool(const FoldFields&)>& is_hidden,
                             std::uint64_t max_bytes);

  bool contains(std::uint64_t seq) const;
  std::uint64_t count() const { return count_; }
  std::uint64_t first() const { return first_; }
  std::uint64_t last() const { return last_; }

 private:
  std::uint64_t memory_bytes() const;

  std::unordered_map<std::uint64_t, std::vector<std::uint16_t>> pages_;
  std::uint64_t count_ = 0;
  std::uint64_t first_ = UINT64_MAX;
  std::uint64_t last_ = 0;
};

}  // namespace varve::jss
