// SPDX-License-Identifier: MIT OR Apache-2.0
// What each name in a store's directory tree is, for the commands that copy a store.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "arena/read/store_map.hpp"
#include "engine/files/tree_walk.hpp"

namespace varve::arena {

enum class EntryRole : std::uint8_t {
  lock,
  schema,            // store.json or its sidecar
  key,               // the salt, the master key or its check file
  log_directory,     // the arena or a generation
  pointer,           // CURRENT
  first_record,      // the note of lazy drops
  counts,            // the cached counts of the segments
  manifest,          // a format.json or its sidecar
  checkpoint,        // documents.ckpt
  segment,           // of the live generation
  inactive_segment,  // of any other
  cache,             // valid only with the very log that it was made for
  temporary,         // the directory of an unfinished compaction
  unknown,
};

// `entry.path` is relative to `map.store`.
EntryRole role_of(const StoreMap& map, const model::TreeEntry& entry);

// The path of `name` in the arena directory, or in the live generation, relative to `map.store`.
std::string arena_entry(const StoreMap& map, std::string_view name);
std::string live_entry(const StoreMap& map, std::string_view name);

}  // namespace varve::arena
