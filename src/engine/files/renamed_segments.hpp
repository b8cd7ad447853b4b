// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds segments that are stored under a name that no reader opens: a sync tool's conflict copy, a
// packed file, another letter case, a temporary file of rsync. Only names are examined.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"
#include "varve/finding.hpp"

namespace varve::model {

inline constexpr std::string_view k_renamed_segment = "renamed-segment";

// How a format names its segments: prefix, number, suffix, all in lower case.
struct SegmentNaming {
  std::string_view prefix;  // may be empty
  std::string_view digits;  // the characters of a number
  std::string_view suffix;
  // True for each name that the format itself uses: segments, temporary files, sidecars.
  bool (*is_own)(std::string_view name);
};

// One `renamed-segment` finding for each file or link among `entries` whose name contains a
// segment's name, in any case and with any text before, after or ahead of the suffix. The finding
// is a warning if that segment is absent, and a note if it is present. Checksum and signature files
// and AppleDouble files are ignored. `folder` ("" or "segments/") precedes the reported names.
// Sorted by name.
std::vector<Finding> find_renamed_segments(std::span<const io::DirectoryEntry> entries,
                                           const SegmentNaming& naming, std::string_view folder);

}  // namespace varve::model
