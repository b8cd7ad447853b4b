// SPDX-License-Identifier: MIT OR Apache-2.0
// What opening does with a batch whose last frames are missing (section 17.1).
#pragma once

#include "arena/write/write_back.hpp"

namespace varve::arena {

// If the plan's log ends inside a batch, moves that end to the batch's first frame, and adds the
// batch to the torn bytes. `image` is the last segment.
Result<void> plan_batch_cut(const StoreMap& map, const SegmentImage& image, WriteBackPlan& plan);

// Durably replaces the torn bytes of such a plan by an end marker and zeros.
Result<void> cut_batch(const StoreMap& map, const WriteBackPlan& plan);

}  // namespace varve::arena
