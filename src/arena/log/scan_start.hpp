// SPDX-License-Identifier: MIT OR Apache-2.0
// Where a scan can begin, so that it reaches a record without reading the log before it. Only a
// bare log has such places: the stored counts give a segment's first record, and frame headers
// lead on from there (record_index.hpp). Any other scan begins at the log's first record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "arena/log/record_index.hpp"
#include "arena/read/store_map.hpp"

namespace varve::arena {

struct ScanStart {
  RecordMark mark;
  std::size_t position = 0;      // of the mark's segment in the map, or else of the next one
  std::uint64_t in_segment = 0;  // frames of that segment that a whole scan counts before the mark
};

// No call fails: where the place is in doubt, the answer is an earlier one, from which the scan
// meets the fault and reports it. Not thread-safe.
class ScanStarts {
 public:
  // The map must outlive this object.
  explicit ScanStarts(const StoreMap& map);

  // The oldest record that was not dropped.
  ScanStart first() const;
  // The first record of the segment at that position, if the stored counts give it and it was not
  // dropped.
  std::optional<ScanStart> of_segment(std::size_t position);
  // The latest of those up to `ordinal` among the first `segments` segments, or else first().
  ScanStart segment_up_to(std::uint64_t ordinal, std::size_t segments);
  // The record with this ordinal, or the nearest place before it, but none before `known`.
  ScanStart record(std::uint64_t ordinal, const RecordMark& known);

 private:
  ScanStart start_at(const RecordMark& mark, std::uint64_t in_segment) const;

  const StoreMap& map_;
  std::optional<RecordIndex> index_;  // of a bare log that has segments
};

// If the first record lies in a lost last segment, a walk reads nothing, and so never meets the end
// that shows the loss. Returns the finding of that end.
Result<std::optional<Finding>> start_past_end_finding(const StoreMap& map);

}  // namespace varve::arena
