// SPDX-License-Identifier: MIT OR Apache-2.0
// What a feed keeps of a damaged archive: the bytes that the repaired one lacks, in
// ARCHIVE/varve-damaged/TIME. It keeps no original, whose segments would outlive retention.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::feed {

inline constexpr std::string_view k_damaged_folder = "varve-damaged";

// Moves the saved bytes of the repair that was given this time into that folder, and then removes
// its original. It does nothing if the repair replaced nothing, and can be repeated after a crash.
// The originals of other repairs are a person's, and stay.
Result<void> clear_up_repair(io::FileSystem& files, const std::string& archive,
                             std::int64_t time_us);

// Moves the segments and the recorder's notes into that folder, so that a new archive can begin.
// The caller keeps recorders out.
Result<void> set_remains_aside(io::Directory& archive, std::int64_t now_us);

// Likewise the output of an interrupted compaction whose segment is lost. A writer keeps such a
// file, and cannot create the segment of that name. Returns the names of the files.
Result<std::vector<std::string>> set_orphaned_rewrites_aside(io::Directory& archive,
                                                             std::int64_t now_us);

// Removes what was put into that folder before this time. Best effort.
void expire_damaged_bytes(io::Directory& archive, std::int64_t before_us);

}  // namespace varve::feed
