// SPDX-License-Identifier: MIT OR Apache-2.0
// The files beside the log that mapping a store checks: checksum sidecars, keys, committed_end and
// segments under other names. Each function adds its findings to the map.
#pragma once

#include <span>
#include <string>

#include "arena/read/store_map.hpp"

namespace varve::arena {

// `manifest-checksum` for each store.json or format.json that its sidecar does not match.
Result<void> check_sidecars(StoreMap& map);

// Whether the file `name`, whose content is `text`, has a sidecar and matches it.
Result<bool> matches_sidecar(const io::Directory& directory, std::string_view name,
                             std::string_view text);

// The engine reads the live generation's format.json only if the arena has none. If the arena's is
// valid and this spare copy is corrupt, takes the arena's, adds a warning, and returns true.
Result<bool> skip_corrupt_spare_manifest(StoreMap& map, const std::optional<Geometry>& geometry);

// For an encrypted store: `key-missing` and `key-mismatch`, or StoreMap::key. A `key_file` that
// cannot be read or does not belong to the store is an error, not a finding.
Result<void> read_keys(io::FileSystem& files, const std::string& key_file, StoreMap& map);

// Must precede the listing of the segments, so that a concurrent writer cannot make the recorded
// end appear to lie past the log.
Result<void> read_committed_end(StoreMap& map);

// `orphan-generation` for each log besides the live one: a note, or with `by_pointer` (CURRENT
// chose the live one) a warning for a later generation.
Result<void> report_leftovers(bool by_pointer, StoreMap& map);

void report_renamed_segments(std::span<const io::DirectoryEntry> live_entries, StoreMap& map);

// Whether the log's last writer had JournalOptions::without_holes.
bool is_kept_without_holes(const StoreMap& map);

// What committed_end says now; nullopt if it is missing or invalid.
std::optional<LogPlace> stored_committed_end(const io::Directory& live);

// What StoreMap::start_lost means for the user.
std::string lost_start_text(const StoreMap& map);
// Sets `start` from the file first_record.
Result<void> read_lazy_start(StoreMap& map);

}  // namespace varve::arena
