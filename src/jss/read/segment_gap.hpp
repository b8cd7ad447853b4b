// SPDX-License-Identifier: MIT OR Apache-2.0
// The one judgement on a hole in an archive. Sequence numbers are not dense, so only the files
// reveal one: a missing name, or an unsealed segment that is not the last. The numbers can only
// show that no row was there. Segments removed from the start of an archive leave no hole.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "jss/read/archive.hpp"
#include "jss/read/gap_warnings.hpp"
#include "jss/read/select.hpp"
#include "model/log_extent.hpp"

namespace varve::jss {

// The rows on both sides of missing segments. Bounds count, even if compaction dropped the rows.
struct RowGap {
  std::uint64_t last_seq_before = 0;  // 0: no row precedes the gap
  std::uint64_t first_seq_after = 0;  // 0: no row follows it yet
  std::int64_t first_time_after = 0;  // the earliest witnessed_at at that place
  std::int64_t last_time_before = 0;  // the latest

  model::Gap gap(std::string cause) const;
};

// Examines the place before the member `after`, which may be the count of members. Returns nullopt
// if the sequence numbers on both sides are consecutive.
Result<std::optional<RowGap>> find_row_gap(Archive& archive, std::size_t after);

struct Hole {
  model::Gap gap;   // a recorded one is not damage
  Finding finding;  // the error `segment-gap`
};

// The hole between a member and the one before it; nullopt if no row can be missing there.
Result<std::optional<Hole>> hole_before(Archive& archive, std::size_t member);
// Its finding, unless it cannot hold rows of the query, or is recorded and those are not wanted.
Result<std::optional<Finding>> hole_in_query(Archive& archive, std::size_t member,
                                             const RowQuery& query, bool also_recorded = false);

// The extent without its holes.
Result<model::LogExtent> outer_extent(Archive& archive);
Result<model::LogExtent> log_extent(Archive& archive);

// For the state, only the open gaps count.
GapWarnings gap_warnings(const Archive& archive, const Predicate& predicate, Face face,
                         FindingSink& findings);
// Sets the member "gaps" of a plan or report if unrecorded holes may have rows of the predicate.
void add_holes(model::LogExtent extent, const Predicate& predicate, Json& document);
Result<void> add_holes(Archive& archive, const Predicate& predicate, Json& document);

// Sets the member "warnings" of a plan to the recorded gaps in its ranges, if there are any.
void add_gap_warnings(std::span<const model::Gap> recorded,
                      std::span<const model::SegmentBounds> sealed, const Predicate& predicate,
                      Json& plan);
std::vector<model::SegmentBounds> sealed_bounds(const Archive& archive);

// One `segment-gap` error for each place where the archive may have lost rows with a seq in
// [first_seq, last_seq].
Result<std::vector<Finding>> missing_segments(Archive& archive, std::uint64_t first_seq = 0,
                                              std::uint64_t last_seq = UINT64_MAX);

// A segment that repeats earlier rows may have been copied over another one, and a scan whose
// filter skips it sees neither an overlap nor a missing name. Adds `segment-overlap` to a scan that
// found no damage, if such a copy is where rows of its ranges belong. `folder` precedes the
// segment's name.
void report_displaced_rows(std::span<const model::SegmentBounds> sealed, const std::string& folder,
                           const ScanRequest& request, ScanSummary& summary, FindingSink& findings);

}  // namespace varve::jss
