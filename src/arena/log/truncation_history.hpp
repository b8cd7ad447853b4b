// SPDX-License-Identifier: MIT OR Apache-2.0
// The truncations of a bare log. A generation's name lists the last few that no later one has
// undercut (codec/generation_name.hpp). The file .varve-truncations has the earlier ones, in one
// slot each:
//
//   byte 12 * (ordinal - 1)   u64 first number removed, u32 CRC-32 of the ordinal and that number
//
// Each truncation first copies those of the live name into the file, so a slot only ever states
// what has happened. The file is not synced, and other writers do not extend it: a missing or
// invalid slot ends the known history.
#pragma once

#include <cstdint>
#include <string_view>

#include "arena/read/store_map.hpp"
#include "model/log_extent.hpp"

namespace varve::arena {

// Precedes a truncation of `generation`. A failure only shortens the known history.
void record_truncations(io::Directory& arena, std::string_view generation);

// The truncations of the map's generation, as far back as they are known. It stops at the last one
// that has left none of the generation's records, since no earlier one can concern them.
model::Truncations truncation_history(const StoreMap& map);

}  // namespace varve::arena
