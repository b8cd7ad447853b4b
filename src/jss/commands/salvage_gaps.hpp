// SPDX-License-Identifier: MIT OR Apache-2.0
// The gaps that a salvaged archive lists. Without them, the rows that it lacks would look like the
// work of a compaction, and its readers would pass a lost deletion.
#pragma once

#include <span>
#include <vector>

#include "jss/read/archive.hpp"
#include "model/log_extent.hpp"
#include "varve/salvage.hpp"

namespace varve::jss {

// The gaps that `log` does not list yet, given the ranges of its salvage. It writes nothing.
Result<std::vector<model::Gap>> find_new_gaps(Archive& log, std::span<const SalvageRange> ranges);

// Gives the salvaged archive in `out` the gaps of `log`, and these.
Result<void> record_new_gaps(const Archive& log, std::span<const model::Gap> gaps,
                             io::Directory& out);

// Adds the lost records and the new gaps to the report's consequences.
void add_gap_consequences(const Archive& log, std::span<const model::Gap> gaps,
                          SalvageReport& report);

}  // namespace varve::jss
