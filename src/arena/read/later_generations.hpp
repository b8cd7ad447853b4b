// SPDX-License-Identifier: MIT OR Apache-2.0
// Generations that may hold the only copy of records. Copying an older backup over a store leaves
// one: CURRENT goes back, and the generation that was live until then stays.
//
// An interrupted compaction also leaves a generation that is newer than the live one. Varve tells
// its own by their staged CURRENT, which exists from before the generation until it is published.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::arena {

// An empty file in a later generation, which marks it once a still newer generation exists.
inline constexpr std::string_view k_keep_marker_name = "KEEP";

// When a generation was made: the last part of "gen-<pid>-<nanos>"; 0 for the arena directory.
std::uint64_t generation_time_ns(std::string_view generation);

std::string staged_pointer_name(std::string_view generation);

// The generations of `arena`, in name order, that have records and are newer than `live` or marked.
Result<std::vector<std::string>> later_generations(const io::Directory& arena,
                                                   std::string_view live);

}  // namespace varve::arena
