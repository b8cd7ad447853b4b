// SPDX-License-Identifier: MIT OR Apache-2.0
// What an archive records about rows that it does not have, in two small files next to its
// segments. Other readers of the format ignore them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "model/gap_list.hpp"
#include "varve/file_system.hpp"
#include "varve/finding.hpp"

namespace varve::model {
class ResumableSink;
}

namespace varve::jss {

inline constexpr std::string_view k_gaps_note_name = "varve-gaps.jsonl";
inline constexpr std::string_view k_retention_note_name = "varve-retention.json";

// A line of the list is Gap::listed_json(), then "refetched_seq" and "regained" if they are set,
// and a checksum (note_json.hpp). Earlier releases wrote only Gap::json(), and such a gap is open.
struct GapLine {
  std::string text;  // without the line feed
  model::Gap gap;
  bool is_damaged = false;
  // It has more than one wrong bit. `gap` then has no bounds, and stands for all that it named.
  bool is_lost = false;
};

// The lines of a list that are not empty.
std::vector<GapLine> read_gap_lines(std::string_view list);
model::Gap parse_gap(std::string_view line);
// With its line feed.
std::string gap_line(model::Gap gap);

inline bool is_own_loss(const model::Gap& gap) { return gap.is_own_loss(); }
// Those that concern a reader of the state.
std::vector<model::Gap> open_gaps(std::span<const model::Gap> recorded);
// Marks the holes that one of the `recorded` gaps covers, and adds the archive's own other losses.
void add_recorded_gaps(std::span<const model::Gap> recorded, model::LogExtent& extent);
// Gives the sink the extent, and the other `recorded` gaps if it is that of model::list_gaps().
void report_extent(model::LogExtent extent, std::span<const model::Gap> recorded,
                   model::ResumableSink& sink);

// The gaps that the archive's writers accepted, oldest first.
Result<std::vector<model::Gap>> read_gaps(const io::Directory& directory);
// Adds a gap, atomically and durably, unless it is already recorded and has regained no rows. Call
// it before any row after the gap is written. The note gets the permissions of the file `segment`.
Result<void> record_gap(io::Directory& directory, const model::Gap& gap, std::string_view segment);

// Removes the gaps for which `revise` returns false, and stores its changes to the others. All
// other lines stay as they are. Atomic and durable.
Result<void> revise_gaps(io::Directory& directory, const std::function<bool(model::Gap&)>& revise,
                         std::string_view segment);

// Changes the gaps that have these ids, likewise. The caller is the archive's only writer, and has
// made the rows of a refetch durable. `last_seq`: that of the archive, if any gap was refetched.
Result<void> set_gap_states(io::Directory& directory,
                            const std::map<std::string, model::Gap::State>& states,
                            std::uint64_t last_seq = 0);

// Gives the archive in `to` the list of `from`, if that has one.
Result<void> copy_gaps(const io::Directory& from, io::Directory& to, std::string_view segment);

// Gives the warning `recorded-gap` for each gap that may hold rows of the predicate's ranges.
void warn_of_gaps(std::span<const model::Gap> recorded,
                  std::span<const model::SegmentBounds> sealed, const Predicate& predicate,
                  const std::string& file, FindingSink& findings);

// The newest segment that retention removed. Sequence numbers are not dense, so without this a
// reader that stopped in that segment cannot know whether it had read all of it.
struct RemovedSegment {
  std::uint64_t number = 0;
  std::uint64_t max_seq = 0;
};
// Nullopt if there is no note, or it is not understood.
Result<std::optional<RemovedSegment>> read_removed_segment(const io::Directory& directory);
// Whether the first segments of a recording are gone, although neither its retention nor the
// `recorded` gaps account for them.
Result<bool> has_lost_start(const io::Directory& directory, const model::LogExtent& extent,
                            std::span<const model::Gap> recorded);
// Atomic and durable. Call it before the file `segment` is removed.
Result<void> record_removed_segment(io::Directory& directory, const RemovedSegment& removed,
                                    std::string_view segment);

}  // namespace varve::jss
