// SPDX-License-Identifier: MIT OR Apache-2.0
// From a Position to a place in the live log.
#pragma once

#include <cstdint>
#include <string_view>

#include "arena/read/store_map.hpp"
#include "varve/arena.hpp"

namespace varve::arena {

// Position::generation for the live directory of this name.
std::uint64_t generation_id(std::string_view name);

// ErrorCode::invalid_argument, stale-position, unless the position is of `generation`.
Result<LogPlace> place_of(Position position, std::string_view generation, const Geometry& geometry,
                          const std::string& path);

// ErrorCode::invalid_argument, position.
std::unexpected<Error> no_record_at(Position position, const std::string& path);

// ErrorCode::invalid_argument, stale-position, for a record that was dropped lazily.
std::unexpected<Error> position_dropped(Position position, const std::string& path);

// The number of frames before `offset`, going by their headers; nullopt if the headers show that no
// frame or end is at `offset`. A corrupt header before it is ErrorCode::damaged.
Result<std::optional<std::uint64_t>> frames_before(const SegmentImage& image, std::uint64_t offset);

}  // namespace varve::arena
