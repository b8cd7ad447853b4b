// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a gap in the numbers of an archive's segments is a gap in its rows. Sequence numbers are
// not dense, so only the names reveal a missing segment; the numbers can only show that it held
// no rows. Segments removed from the start of an archive leave no gap.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "jss/read/archive.hpp"

namespace varve::jss {

// The rows on both sides of missing segments. Bounds count, even if compaction dropped the rows.
struct RowGap {
  std::uint64_t last_seq_before = 0;  // 0: no row precedes the gap
  std::uint64_t first_seq_after = 0;  // 0: no row follows it yet
  std::int64_t first_time_after = 0;  // the earliest witnessed_at at that place
};

// Opens a segment, with its footer, by its position in the archive.
using SegmentOpener = std::function<Result<std::shared_ptr<OpenSegment>>(std::size_t)>;

// Examines the gap in names before position `after` of `count` segments. Returns nullopt if the
// sequence numbers on both sides are consecutive.
Result<std::optional<RowGap>> find_row_gap(std::size_t after, std::size_t count,
                                           const SegmentOpener& open);

// One `segment-gap` error for each place where the archive may have lost rows with a seq in
// [first_seq, last_seq].
Result<std::vector<Finding>> missing_segments(Archive& archive, std::uint64_t first_seq = 0,
                                              std::uint64_t last_seq = UINT64_MAX);

}  // namespace varve::jss
