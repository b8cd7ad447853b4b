// SPDX-License-Identifier: MIT OR Apache-2.0
// The extent of the log, from the name of its generation (codec/generation_name.hpp).
#pragma once

#include <string_view>

#include "arena/codec/generation_name.hpp"
#include "model/log_extent.hpp"

namespace varve::arena {

// Record numbers repeat only after a truncation, so the log has one epoch.
inline model::LogExtent log_extent(std::string_view generation, std::uint64_t dropped_lazily = 0) {
  // A compaction's generation states the number after the last record that it replaced.
  constexpr std::string_view k_compacted = "gen-c";
  model::LogExtent extent;
  extent.first = first_record_number(generation);
  extent.truncations = truncations_of(generation);
  extent.restarted = extent.first != 0 && !keeps_record_numbers(generation);
  if (generation.starts_with(k_compacted)) {
    const std::string_view rest = generation.substr(k_compacted.size());
    if (const auto end = base::whole_number<std::uint64_t>(rest.substr(0, rest.find('-')))) {
      extent.predecessor = {0, *end};
    }
  }
  if (dropped_lazily != 0) {  // as after any other drop
    extent.first += dropped_lazily;
    extent.restarted = false;
    extent.predecessor = {};
  }
  return extent;
}

}  // namespace varve::arena
