// SPDX-License-Identifier: MIT OR Apache-2.0
// Splits a scan of the log into parts that independent processes can read.
#pragma once

#include <cstdint>

#include "jss/read/scan_plan.hpp"
#include "varve/json.hpp"

namespace varve::jss {

// The option of a request with which StoreView::plan returns partitions instead of a plan.
inline constexpr const char* k_partition_bytes_option = "partition-bytes";

// As `target_bytes`: each segment is one partition, and only headers are read.
inline constexpr std::uint64_t k_whole_segments = UINT64_MAX;

// Returns {"path", "partitions": [{"file", "first_seq", "last_seq", "bytes"}], "findings"}. A whole
// sealed segment that was planned by its header also has "rows" and "footer_bytes".
//
// A partition is a run of one segment's selected blocks, about `target_bytes` long. It is described
// by a range of sequence numbers (null: open), which stays correct if a compaction renumbers the
// blocks. The ranges of a segment cover every number exactly once. A segment without a valid
// ascending block index is one partition.
//
// "findings" are the faults between segments, which no reader of a single segment can detect.
Result<Json> plan_partitions(Archive& archive, const RowQuery& query, const PlanOptions& options,
                             std::uint64_t target_bytes);

}  // namespace varve::jss
