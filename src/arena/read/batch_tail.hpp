// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the finished batches of a standalone log end (section 17.1). This is the only place that
// decides it, for readers, walks, backups and opening.
#pragma once

#include <cstdint>
#include <optional>

#include "arena/read/chunk_reader.hpp"
#include "arena/read/store_map.hpp"

namespace varve::arena {

struct BatchTail {
  RunEnd end;  // of the valid frames
  // Where the batch begins that they leave unfinished, or else `end.offset`.
  std::uint64_t finished_end = 0;
  std::uint64_t unfinished_frames = 0;
  std::uint32_t first_count = 0;  // of those frames
  bool ends_at_mark = false;      // there are none, but the bad frame at `end` begins a batch

  bool is_unfinished() const { return unfinished_frames != 0; }
};

// Whether a batch of this log can be unfinished. Without the file committed_end, as in an older
// backup, nothing shows that a marked frame was not acknowledged, so every valid frame is kept.
inline bool has_atomic_batches(const StoreMap& map) {
  return map.standalone && map.has_committed_end && !map.segments.empty();
}

// The offset in the last segment before which the map shows all frames to be acknowledged. Unset if
// no batch can be unfinished.
std::optional<std::uint64_t> acknowledged_offset(const StoreMap& map);

// Verifies the frames of the last segment in [from, to). The frames before `from` must belong to
// finished batches. A writer may be appending meanwhile.
Result<BatchTail> scan_batches(const SegmentRun& run, const SegmentImage& image, std::uint64_t from,
                               std::uint64_t to = UINT64_MAX);

}  // namespace varve::arena
