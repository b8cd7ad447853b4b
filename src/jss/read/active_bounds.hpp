// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets a range of seqs or times skip blocks of an active segment, which has no index.
//
// 1. A block begins with its seqs and times, so the start of a large frame gives its bounds. A
//    small frame is decoded in full. The bounds are kept for the other scans of the same snapshot.
// 2. Only a whole frame has a checksum. A block is therefore skipped only if it ascends between its
//    two neighbours, and the range misses the whole space between them.
//
// Unlike a bisection, this assumes no order: it misses neither an intact row nor an overlap.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>

#include "base/mutex.hpp"
#include "jss/read/block_scan.hpp"
#include "jss/read/learned_keys.hpp"

namespace varve::jss {

// A second base of a snapshot's pins. Thread-safe.
class ActiveBounds {
 public:
  using Key = std::tuple<std::size_t, std::uint64_t, std::uint64_t>;  // member, offset and end

  std::optional<IndexEntry> find(const Key& frame) const;
  void keep(const Key& frame, const IndexEntry& bounds) const;

  mutable LearnedKeys keys;

 private:
  mutable base::Mutex mutex_;
  mutable std::map<Key, IndexEntry> known_ VARVE_GUARDED_BY(mutex_);
};

// Where it pays, sets `blocks.fetch` to give an empty block in place of one that the query's ranges
// exclude. The query outlives `blocks`.
void skip_active_blocks(const Archive& archive, std::size_t member, const RowQuery& query,
                        SegmentBlocks& blocks);

}  // namespace varve::jss
