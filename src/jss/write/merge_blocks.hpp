// SPDX-License-Identifier: MIT OR Apache-2.0
// Merges runs of tiny blocks. Each sync ends a block, so a slow feed leaves thousands of blocks of
// a few rows, which compress badly and each cost an index entry and a bloom filter.
//
// Clients address the blocks of a sealed segment by number (section 17.5). Merging is therefore
// always safe while a segment is being sealed, and afterwards only if no client holds a plan.
//
// The merged segment is a new file that replaces the old one atomically. It has the same rows and
// the same bounds, and a block that is not merged keeps its bytes.
#pragma once

#include <string>

#include "jss/codec/segment_summary.hpp"
#include "jss/read/segment_directory.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// The option of a WriteRequest that names the segments to merge: "active", "all" or "none".
inline constexpr const char* k_merge_blocks_option = "merge-blocks";

// Replaces the active segment `name`, which the caller has recovered and locked, with a sealed one
// of merged blocks. Returns false, with nothing changed, if merging would gain little or the new
// file could not be written; the caller then seals in place, which needs no free space for a copy.
Result<bool> seal_merged(const StorePlace& place, const std::string& name,
                         const SegmentSummary& summary, const WriteRequest& request,
                         WriteReport& report);

// Merges the tiny blocks of every sealed segment where that is worthwhile. Errors as of compact().
Result<void> merge_sealed_segments(io::FileSystem& files, const std::string& path,
                                   const WriteRequest& request, WriteReport& report);

}  // namespace varve::jss
