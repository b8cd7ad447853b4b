// SPDX-License-Identifier: MIT OR Apache-2.0
// The records of one collection that a pass over the log has met, in either direction.
//
// Most rows are punctual creates (docs/spec/jss-index.md). Their record key states their time, so
// two of one path lie within 12 seconds of each other.
//
// 1. The first row of a path, if it is punctual, enters a window.
// 2. The window forgets a path once the pass has left those 12 seconds. Only the range of the
//    forgotten keys remains.
// 3. Every other row is remembered, including each one whose key is in a forgotten range.
//
// Times therefore decide only how much is remembered. Paths are compared in full.
// A hash would take a third of the memory, but anyone can choose a record key, and a collision
// would hide another account's record.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/highest_by_key.hpp"
#include "jss/index/index_keys.hpp"
#include "jss/state/fold_row.hpp"

namespace varve::jss {

// The const functions may be called from several threads.
class SeenPaths {
 public:
  enum class Seen : std::uint8_t { no, yes, perhaps };
  // The rows that the window has dropped at one time.
  struct Forgotten {
    WitnessedRange starts{INT64_MAX, INT64_MIN};  // of their punctual ranges
    std::uint64_t first_seq = UINT64_MAX;
    std::uint64_t last_seq = 0;

    bool may_have(std::string_view rkey) const;
  };

  // The window takes a share of `memory_bytes`. It forgets nothing if that is UINT64_MAX.
  SeenPaths(bool reverse, std::uint64_t memory_bytes);

  // Takes the rows in the order of the pass, and ignores their collection. Returns whether the pass
  // has met the row's path before, or backwards the end of its account. `perhaps` means that only a
  // forgotten row can have had the path.
  Seen add(const FoldFields& row, std::int64_t witnessed_at);
  // After a forward pass whose seqs ascended strictly from 1: whether a later row ends this record.
  bool is_ended(const FoldFields& record) const;

  const std::vector<Forgotten>& forgotten() const { return forgotten_; }
  // The part of memory_bytes() that grows with the log.
  std::uint64_t remembered_bytes() const {
    return accounts_.memory_bytes() + paths_.memory_bytes();
  }
  std::uint64_t memory_bytes() const { return remembered_bytes() + window_.memory_bytes(); }

 private:
  std::size_t time_bit(const WitnessedRange& range) const;
  // False if `paths_` has no path whose record key has this punctual range.
  bool may_remember(const std::optional<WitnessedRange>& range) const;
  void forget(std::int64_t now_us);

  bool reverse_;
  std::uint64_t min_window_bytes_;
  std::uint64_t max_window_bytes_;
  // All three have the highest seq of each key.
  base::HighestByKey accounts_;  // that a sync or a deletion has ended
  base::HighestByKey paths_;
  base::HighestByKey window_;
  // A ring with a bit for each millisecond, set for the time of each key in `paths_`. Rows come
  // nearly in the order of those times, so testing it spares most of them a miss of the cache.
  std::vector<bool> remembered_times_;
  std::vector<Forgotten> forgotten_;
  WitnessedRange forgotten_starts_ = Forgotten().starts;  // covers all of forgotten_
};

}  // namespace varve::jss
