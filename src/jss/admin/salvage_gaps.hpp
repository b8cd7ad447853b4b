// SPDX-License-Identifier: MIT OR Apache-2.0
// The gaps that a salvaged archive lists. Without them, the rows that it lacks would look like the
// work of a compaction, and its readers would pass a lost deletion.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "jss/admin/intact_segments.hpp"
#include "jss/read/archive.hpp"
#include "model/log_extent.hpp"
#include "varve/salvage.hpp"

namespace varve::jss {

inline constexpr const char* k_missing_start = "missing-start";
inline constexpr const char* k_missing_end = "missing-end";

// Those warnings, if the archive's notes show that it has lost segments at either end.
Result<std::vector<Finding>> missing_ends(Archive& log);

// The gaps that `log` does not list yet, given the ranges of its salvage. It writes nothing.
// `absent_bytes` is set if a note or a copy shows that the end is missing, with at least that size.
Result<std::vector<model::Gap>> find_new_gaps(Archive& log, const IntactSegments& intact,
                                              std::span<const SalvageRange> ranges,
                                              std::optional<std::uint64_t> absent_bytes);

// Gives the salvaged archive in `out` the gaps of `log`, and these.
Result<void> record_new_gaps(const Archive& log, std::span<const model::Gap> gaps,
                             io::Directory& out);

// Adds the lost records and the new gaps to the report's consequences.
void add_gap_consequences(const Archive& log, std::span<const model::Gap> gaps,
                          const SalvageRequest& request, SalvageReport& report);
// What the repair of a torn tail cannot know.
Consequence unfinished_end();

}  // namespace varve::jss
