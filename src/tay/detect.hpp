// SPDX-License-Identifier: MIT OR Apache-2.0
// How a store of this format is recognised. It is all in headers, because a program without the
// format must recognise such a store too (src/absent).
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "tay/codec/layout.hpp"
#include "tay/codec/names.hpp"
#include "varve/store.hpp"

namespace varve::tay {

inline bool file_begins_with(const io::Directory& directory, std::string_view name,
                             std::string_view magic) {
  const auto file = directory.open_file(name, io::OpenMode::read);
  if (!file) {
    return false;
  }
  std::byte bytes[k_magic_bytes];
  const auto got = (*file)->read_at(bytes, 0);
  return got && *got == sizeof bytes && base::as_text(bytes) == magic;
}

inline bool named_like_a_store(const io::Directory& root, const io::Directory* segments) {
  if (root.identity_of(k_lock_name)) {
    return true;
  }
  const auto listed =
      segments != nullptr ? segments->list() : Result<std::vector<io::DirectoryEntry>>();
  return listed && std::ranges::any_of(*listed, [](const io::DirectoryEntry& entry) {
           return segment_id_of(entry.name).has_value();
         });
}

inline Confidence detect_store(io::FileSystem& files, const std::string& path) {
  const auto root = files.open_directory(path);
  if (!root) {
    return Confidence::none;
  }
  if (file_begins_with(**root, k_store_name, k_store_magic) ||
      file_begins_with(**root, k_store_v2_name, k_store_v2_magic) ||
      file_begins_with(**root, k_current_name, k_current_magic)) {
    return Confidence::by_content;
  }
  const auto segments = (*root)->open_directory(k_segments_name);
  if (segments && file_begins_with(**segments, segment_name(1), k_header_magic)) {
    return Confidence::by_content;
  }
  return named_like_a_store(**root, segments ? segments->get() : nullptr) ? Confidence::by_name
                                                                          : Confidence::none;
}

}  // namespace varve::tay
