// SPDX-License-Identifier: MIT OR Apache-2.0
// What is where in a store, found before any frame is read: the arena, the live generation, the
// manifests, the segments (sections 1, 2 and 7 steps 1 to 3). Reads only.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "arena/codec/manifest.hpp"
#include "arena/log/first_record.hpp"
#include "arena/payload/encryption.hpp"
#include "arena/read/segment_image.hpp"
#include "arena/read/small_file.hpp"
#include "io/file_pins.hpp"
#include "varve/file_system.hpp"
#include "varve/finding.hpp"

namespace varve::arena {

struct SegmentFile {
  std::uint32_t number = 0;
  std::string name;
  std::uint64_t file_bytes = 0;  // when it was listed: the horizon of every reader
  std::uint64_t allocated_bytes = 0;
  std::uint64_t inode = 0;
  std::int64_t modified_ns = 0;
};

// Where all walks of a pinned log end in its last segment: see open_for_walk().
struct SharedHorizon {
  static constexpr std::uint64_t k_unset = UINT64_MAX;
  std::atomic<bool> sought = false;
  std::atomic<std::uint64_t> offset = k_unset;
};

struct Generation {
  std::string name;
  bool live = false;
};

struct EngineCalls;
extern const EngineCalls k_engine_calls;  // engine_calls.hpp

struct MapOptions {
  // Read this generation instead of the live one: a "gen-" name, or "vectors_data.bin" for the
  // arena directory itself. Empty: the live one.
  std::string generation;
  // Replaces the geometry of its version: for tests with small segments.
  std::optional<Geometry> geometry;
  std::string key_file = {};                    // empty: master.key in the store
  const EngineCalls* engine = &k_engine_calls;  // null: no key is read

  // From a command's options `generation` and `key-file`.
  static MapOptions of(const std::map<std::string, std::string>& options);
};

struct StoreMap {
  std::string path;                      // as the caller gave it
  std::unique_ptr<io::Directory> store;  // holds store.json and the lock
  std::unique_ptr<io::Directory> arena;
  std::unique_ptr<io::Directory> live;  // holds the segments; null if `refusal` says why
  bool store_is_arena = false;          // a bare arena: `store` and `arena` are one directory
  bool standalone = false;              // it has stored JournalOptions::standalone
  // Why the lock that guards this arena cannot be taken by `path`: it is read, and not written to.
  std::optional<Error> unlockable;
  std::string arena_prefix;  // from `path` to the arena: "vectors_data.bin/" or ""
  std::string live_prefix;   // from `path` to the segments
  std::string live_name;     // "vectors_data.bin", or that of the generation
  std::string live_sub;      // "" or the generation's name: from `arena` to `live`

  std::optional<StoreSchema> schema;
  bool schema_present = false;
  // The findings about a store.json and a format.json of an unknown version that match their
  // sidecars. Without a sidecar, one flipped bit could explain the version.
  std::optional<Finding> newer_schema;
  std::optional<Finding> newer_manifest;
  std::optional<Manifest> manifest;
  Geometry geometry;
  bool manifest_lost = false;  // no manifest, and the segments do not look like version 1
  bool pointer_present = false;
  std::string pointer;                  // what CURRENT holds, if it is there
  std::vector<Generation> generations;  // the "gen-" directories, sorted
  bool arena_has_segments = false;      // seg_*.bin in the arena directory itself
  std::vector<std::string> abandoned;   // ".compact-*" directories in the store
  bool document_checkpoint = false;
  std::optional<Key> key;            // the master key, if it opens key.check or a record
  bool key_check_damaged = false;    // `key` opens records, but not key.check
  bool keys_without_schema = false;  // an encrypted store that has lost store.json
  bool has_committed_end = false;
  std::optional<LogPlace> committed_end;  // read before the segments were listed; unset if invalid
  std::vector<SegmentFile> segments;      // sorted by number
  std::uint64_t other_bytes = 0;          // of the manifests and the pointer
  std::vector<std::string> generation_files;  // the manifest, sidecar and checkpoint in `live`
  FirstRecord start;                          // the records before it were dropped lazily
  bool start_lost = false;      // there was such a start, and the file that noted it is lost
  bool lacks_segments = false;  // so that an unknown number of records is gone
  io::Pins pins;                // set by pin_current_map()
  std::unique_ptr<SharedHorizon> horizon;  // null unless the log was pinned

  // What is wrong or odd so far, in the order of the checks.
  std::vector<Finding> findings;
  // The first thing that makes the format refuse to open the store (section 9), if any.
  std::optional<Error> refusal;

  // A log of arbitrary bytes, not a store of the engine.
  bool is_bare() const { return store_is_arena && !schema_present; }
  bool fresh() const { return segments.empty() && generations.empty() && !pointer_present; }
  // Whether a lost manifest stops every writer, `recover` included.
  bool lacks_manifest() const;
  // Of the oldest record that was not dropped.
  std::uint64_t first_number() const;
  // The log is known to have been durable up to here.
  LogPlace durable_end() const { return std::max(committed_end.value_or(LogPlace()), start.place); }
  // Whether a log whose valid frames end here has lost durable records.
  bool lost_durable_end(LogPlace end) const { return durable_end() > end; }
  bool is_final(std::size_t position) const { return position + 1 == segments.size(); }
  std::string segment_path(const SegmentFile& segment) const { return live_prefix + segment.name; }
  std::string checkpoint_path() const {
    return live_prefix + std::string(k_document_checkpoint_name);
  }
  // Whether there is a checkpoint that the schema allows; any other is a finding of the map.
  bool starts_with_checkpoint() const {
    return document_checkpoint && schema && schema->version >= k_first_checkpoint_schema;
  }
  // From `path` to a file of the store directory, which is outside if `path` is the arena.
  std::string store_file(std::string_view name) const {
    return (arena_prefix.empty() && !store_is_arena ? "../" : "") + std::string(name);
  }
  // Records a finding; the first error becomes the refusal.
  void add(Finding finding);
  Result<std::unique_ptr<SegmentImage>> open_segment(std::size_t position) const;
  // The live generation, which must exist.
  SegmentRun run() const;
};

// Fails only where there is no directory, or the system refuses.
Result<StoreMap> map_store(io::FileSystem& files, const std::string& path,
                           const MapOptions& options = {});
// The same without keys, for a caller that accepts only a bare log.
inline Result<StoreMap> map_bare_log(io::FileSystem& files, const std::string& path) {
  return map_store(files, path, {"", std::nullopt, "", nullptr});
}

}  // namespace varve::arena
