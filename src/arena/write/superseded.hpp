// SPDX-License-Identifier: MIT OR Apache-2.0
// What a compaction removes at its end (section 13 step 8). Its rehearsal tells the same.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "arena/codec/layout.hpp"
#include "arena/codec/manifest.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

// The generations besides `live`, segments from before the first one, and pointers that were never
// published.
inline Result<std::vector<io::DirectoryEntry>> superseded(const io::Directory& arena,
                                                          std::string_view live) {
  const std::string stray = "." + std::string(k_pointer_name) + ".";
  VARVE_ASSIGN(auto entries, arena.list());
  std::erase_if(entries, [&](const io::DirectoryEntry& entry) {
    const bool goes = entry.identity.type == io::FileType::directory
                          ? entry.name.starts_with(k_generation_prefix) && entry.name != live
                          : segment_number(entry.name) || entry.name.starts_with(stray);
    return !goes;
  });
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  return entries;
}

}  // namespace varve::arena
