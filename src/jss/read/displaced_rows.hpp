// SPDX-License-Identifier: MIT OR Apache-2.0
// A segment that repeats earlier rows may have been copied over another one. A scan whose filter
// skips the copy sees neither an overlap nor a missing name.
#pragma once

#include <span>
#include <string>

#include "model/log_extent.hpp"

namespace varve::jss {

// Adds `segment-overlap` to a scan that found no damage, if such a copy is where rows of its ranges
// belong. `folder` precedes the segment's name.
void report_displaced_rows(std::span<const model::SegmentBounds> sealed, const std::string& folder,
                           const ScanRequest& request, ScanSummary& summary, FindingSink& findings);

}  // namespace varve::jss
