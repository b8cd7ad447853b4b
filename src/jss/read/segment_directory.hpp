// SPDX-License-Identifier: MIT OR Apache-2.0
// Where a writer finds its files: the directory of a store, and the numbered segments in it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::jss {

struct NumberedSegment {
  std::uint64_t number = 0;
  std::string name;
  io::FileIdentity identity;
};

// A store as a writer opens it.
struct StorePlace {
  std::unique_ptr<io::Directory> directory;
  // Set for a store of one file: its name in the directory.
  std::optional<std::string> single_file;
  // Where the directory lies below the store's path: "segments/" or empty.
  std::string prefix;
  // Keeps a Jetstream server from starting on this directory; null if it is not a server's.
  std::unique_ptr<io::File> server_lock;

  bool is_archive() const { return !single_file.has_value(); }
};

// A data directory of the reference keeps its segments one level down.
inline constexpr std::string_view k_segments_directory = "segments";
bool has_segments_below(const std::vector<io::DirectoryEntry>& entries);

// The error for a listed segment that cannot be opened. One that is gone says nothing about the
// store: ErrorCode::locked, and the read can be repeated.
std::unexpected<Error> listed_segment_error(Error error);

// Opens the directory of an existing store. A data directory of the reference is understood.
Result<StorePlace> open_place(io::FileSystem& files, const std::string& path);

// As open_place(), for a command that changes the store. ErrorCode::locked if the directory belongs
// to a Jetstream server that is running, or may be. That server locks only `meta.pebble/LOCK`; it
// writes the active segment at its own offset, and caches and rewrites the sealed ones.
Result<StorePlace> open_place_to_write(io::FileSystem& files, const std::string& path);

// Whether a directory that was opened by its path still is what the path names: it may have been
// moved, removed or replaced since. Error: the path names nothing, or may not be followed.
Result<bool> still_in_place(io::FileSystem& files, const io::Directory& directory);

// ErrorCode::unsupported for a symbolic link under the name of a segment. No link is followed, and
// to leave it out would hide its rows.
Result<void> refuse_link(const io::Directory& directory, const io::DirectoryEntry& segment);

// The entries of a directory, sorted by name, which for segments is the order of their numbers. A
// listing can miss a file that is created or replaced meanwhile, so a segment that seems to be
// missing between two others is looked up by name.
Result<std::vector<io::DirectoryEntry>> list_entries(const io::Directory& directory);

// The segments of a directory in order of number. Other names, and names of other than regular
// files, are left out.
Result<std::vector<NumberedSegment>> list_segments(const io::Directory& directory);

// Whether `name` names the file that was opened. Who holds its lock besides may rename or remove
// it.
Result<bool> is_named(const io::Directory& directory, std::string_view name, const io::File& file);

// Opens a file to lock it exclusively. Network file systems want a handle that may write for that;
// where the file is read-only, others do without.
Result<std::unique_ptr<io::File>> open_to_lock(const io::Directory& directory,
                                               std::string_view name);

// Whether `name` is a sealed segment under a temporary name, and the segment itself is missing.
Result<bool> is_only_copy(const io::Directory& directory, const std::string& name);

// Removes a file that an interrupted creation left under a temporary name; with `dry_run` only
// looks. False if there is none, whoever makes it is alive, or it is the only copy of a sealed
// segment.
Result<bool> remove_leftover(io::Directory& directory, const std::string& name, bool dry_run);

// Removes what rewrites and creations left behind when they were interrupted: "<segment>.tmp" that
// no writer holds. Gives the names removed; with `dry_run` those that would be.
Result<std::vector<std::string>> remove_temporaries(io::Directory& directory, bool dry_run);

}  // namespace varve::jss
