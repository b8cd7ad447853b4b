// SPDX-License-Identifier: MIT OR Apache-2.0
// What a compaction removes at its end, and what stops it beforehand. It removes only the files of
// a log: anything else may be the only copy of something.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "arena/read/store_map.hpp"
#include "engine/files/safe_change.hpp"

namespace varve::arena {

// ErrorCode::unsupported if the live log shares its directory with something that a new generation
// would leave behind: documents.ckpt, a segment after `last_segment`, or, in a generation (which
// the engine deletes once it is superseded), any entry that is not part of the log.
Result<void> refuse_foreign_files(const io::Directory& live, bool is_generation,
                                  std::uint32_t last_segment);

struct Superseded {
  std::vector<model::Removal> removable;  // by their paths in the store
  std::string warning;  // names the old directories that stay, and why; else empty
};

// What a successor of the generation `live` supersedes: that one, the earlier ones, the log from
// before the first generation, and the leftovers of interrupted compactions. Later generations
// stay.
Result<Superseded> superseded(const StoreMap& map, std::string_view live);

// Removes one entry of Superseded::removable.
Result<void> remove_superseded(const StoreMap& map, const model::Removal& removal);

// Durably marks the generations that are later than `live`, before a new one makes them look old.
Result<void> mark_later_generations(const io::Directory& arena, std::string_view live);

// Removes a directory that contains only the files of a log. Fails if it contains anything else.
Result<void> remove_log_directory(io::Directory& parent, const std::string& name);

}  // namespace varve::arena
