// SPDX-License-Identifier: MIT OR Apache-2.0
// What `salvage` does with the files of a store other than its live segments.
#pragma once

#include <string_view>

#include "arena/read/store_map.hpp"
#include "base/bytes.hpp"
#include "engine/files/tree_walk.hpp"
#include "varve/salvage.hpp"

namespace varve::arena {

// A finding of map_store().
inline constexpr std::string_view k_bad_pointer = "bad-pointer";

// The store's map; where CURRENT is missing or leads to no segment, that of the first candidate
// that has any.
Result<StoreMap> map_for_salvage(io::FileSystem& files, const std::string& path,
                                 const SalvageRequest& request);

// Whether the new log lies in vectors_data.bin/. It does even without store.json, because the
// engine looks nowhere else once that file is restored.
inline bool salvage_nests_log(const StoreMap& map) { return map.schema || !map.store_is_arena; }

// Whether mapping the store found no error in any file called `name` (store.json, format.json)
// or in its sidecar.
bool is_intact(const StoreMap& map, std::string_view name);

// Gives the new arena the source's manifest and sidecar byte for byte, or a new manifest without a
// sidecar if the source's is missing or damaged.
Result<void> write_salvaged_manifest(const StoreMap& map, io::Directory& arena);

// `map.schema` must be empty unless store.json is intact.
Result<model::Treatment> salvage_treatment(const StoreMap& map, const model::TreeEntry& entry);

// Gives the new store at `store` a key.check, if the source's is damaged.
Result<void> renew_key_check(io::FileSystem& files, const StoreMap& map, const std::string& store);

// What the walk of a salvage has found out about the record numbers of a bare log.
struct NumberFate {
  bool lost = false;       // a record that was not dropped is gone, or may be
  bool uncounted = false;  // the end of a segment is gone, with an unknown number of records
  bool torn = false;       // the log ends in a frame that a crash explains
};
// Whether the new log gets new numbers, so that none of a lost record names another. Adds what
// follows for the users of a bare log to the report, which must be complete otherwise.
bool settle_numbers(const StoreMap& map, NumberFate numbers, SalvageReport& report);
// The number of its first record, if it does.
std::uint64_t first_new_number(const StoreMap& map, const SalvageReport& report);

// Moves the segments of the new store at `path` into a generation. Positions and record numbers
// follow from its name, so it is the source's unless it is `moved`. `checkpoint`:
// the source's, or empty. An encrypted one is tied to the old name unless the key is at hand.
// Notes new numbers in the report.
Result<void> name_salvaged_log(io::FileSystem& files, const StoreMap& map, bool moved,
                               SalvageReport& report, base::Bytes checkpoint,
                               const std::string& path);

}  // namespace varve::arena
