// SPDX-License-Identifier: MIT OR Apache-2.0
// How a store of this format is recognised. It is all in headers, because a program without the
// format must recognise such a store too (src/absent).
#pragma once

#include <array>
#include <memory>
#include <string>

#include "base/bytes.hpp"
#include "jss/codec/layout.hpp"
#include "jss/codec/names.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// True if the file begins with the magic. Files that cannot be read answer no.
inline bool has_magic(const Result<std::unique_ptr<io::File>>& file) {
  if (!file) {
    return false;
  }
  std::array<std::byte, k_magic.size()> start;
  const auto n = (*file)->read_at(start, 0);
  return n && *n == start.size() && base::as_text(start) == k_magic;
}

inline Confidence detect_directory(io::Directory& directory, bool look_below) {
  const auto entries = directory.list();
  if (!entries) {
    return Confidence::none;
  }
  Confidence found = Confidence::none;
  for (const io::DirectoryEntry& entry : *entries) {
    if (entry.identity.type == io::FileType::regular && segment_number(entry.name)) {
      found = Confidence::by_name;
      if (has_magic(directory.open_file(entry.name, io::OpenMode::read))) {
        return Confidence::by_content;
      }
    }
  }
  if (found == Confidence::none && look_below) {
    const auto below = directory.open_directory("segments");
    return below ? detect_directory(**below, false) : Confidence::none;
  }
  return found;
}

inline Confidence detect_store(io::FileSystem& files, const std::string& path) {
  const auto identity = files.identity_of(path);
  if (!identity) {
    return Confidence::none;
  }
  if (identity->type == io::FileType::directory) {
    const auto directory = files.open_directory(path);
    return directory ? detect_directory(**directory, true) : Confidence::none;
  }
  if (identity->type != io::FileType::regular) {
    return Confidence::none;
  }
  if (has_magic(files.open_file(path, io::OpenMode::read))) {
    return Confidence::by_content;
  }
  return path.ends_with(k_name_suffix) ? Confidence::by_name : Confidence::none;
}

}  // namespace varve::jss
