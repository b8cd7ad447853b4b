// SPDX-License-Identifier: MIT OR Apache-2.0
// What stands behind the ends of the segments before the last. Opening for writing leaves it alone,
// since no append will reach it; a compaction removes it with its segment.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "arena/write/write_back.hpp"

namespace varve::arena {

struct EarlierRemains {
  std::size_t position = 0;  // in StoreMap::segments
  Range range;
  // A valid frame is among them, or that could not be found out: they go only if the caller says
  // so.
  bool needs_consent = false;
};

// Errors: a frame before such an end does not hold (ErrorCode::damaged).
Result<std::vector<EarlierRemains>> find_earlier_remains(const StoreMap& map);

// Refuses a compaction that would drop valid frames without consent. `behind_last`: such frames
// were left behind the end of the last segment.
Result<void> may_compact(const StoreMap& map, bool behind_last,
                         std::span<const EarlierRemains> earlier, Consent consent);

}  // namespace varve::arena
