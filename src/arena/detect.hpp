// SPDX-License-Identifier: MIT OR Apache-2.0
// How a store of this format is recognised. It is all in headers, because a program without the
// format must recognise such a store too (src/absent).
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "arena/codec/codec.hpp"
#include "arena/codec/manifest.hpp"
#include "arena/read/small_file.hpp"
#include "base/text_coding.hpp"
#include "varve/store.hpp"

namespace varve::arena {

inline constexpr std::string_view k_tenants_directory = "tenants";

// The tenants' directories relative to `path`, sorted, if `path` is a data directory or its
// `tenants` and is not a store itself. Otherwise empty.
inline std::vector<std::string> find_tenants(io::FileSystem& files, const std::string& path) {
  const std::string prefix = io::split_path(path).name == k_tenants_directory
                                 ? ""
                                 : std::string(k_tenants_directory) + "/";
  const auto is_store = [&](const std::string& directory) {
    return files.identity_of(directory + "/" + std::string(k_arena_directory)).has_value();
  };
  const auto directory = files.open_directory(path + "/" + prefix);
  if (!directory || is_store(path) ||
      files.identity_of(path + "/" + std::string(k_manifest_name))) {
    return {};
  }
  // A directory with a tenant's name counts even if its arena is gone, so that the loss is
  // reported.
  std::vector<std::string> tenants;
  bool any_store = false;
  const std::string root = path + "/";
  for (const io::DirectoryEntry& entry :
       (*directory)->list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name.contains('.')) {  // a kept original, a staging directory, or a copy such as .bak
      continue;
    }
    const std::string tenant = prefix + entry.name;
    const bool has_arena = is_store(root + tenant);
    any_store = any_store || has_arena;
    if (has_arena || (entry.identity.type != io::FileType::regular && base::from_hex(entry.name))) {
      tenants.push_back(tenant);
    }
  }
  std::ranges::sort(tenants);
  return any_store ? tenants : std::vector<std::string>();
}

// Whether the first bytes of a segment can be the beginning of one.
inline bool begins_as_segment(const io::Directory& directory, std::string_view name) {
  const auto file = directory.open_file(name, io::OpenMode::read);
  std::byte header[k_header_bytes];
  if (!file) {
    return false;
  }
  const auto n = (*file)->read_at(header, 0);
  return n && *n == k_header_bytes &&
         check_header(decode_header(header), k_large_segment_bytes).kind != UnitKind::invalid;
}

inline Confidence detect_arena(io::Directory& arena) {
  const auto manifest = read_small_file(arena, k_manifest_name);
  if (manifest && *manifest && (*manifest)->find(k_manifest_magic) != std::string::npos) {
    return Confidence::by_content;
  }
  const auto entries = arena.list();
  if (!entries) {
    return Confidence::none;
  }
  Confidence found = Confidence::none;
  for (const io::DirectoryEntry& entry : *entries) {
    const bool segment =
        entry.identity.type == io::FileType::regular && segment_number(entry.name).has_value();
    const bool generation = entry.identity.type == io::FileType::directory &&
                            entry.name.starts_with(k_generation_prefix);
    if (segment && begins_as_segment(arena, entry.name)) {
      return Confidence::by_content;
    }
    if (segment || generation) {
      found = Confidence::by_name;
    }
  }
  return found;
}

inline Confidence detect_store(io::FileSystem& files, const std::string& path) {
  const auto root = files.open_directory(path);
  if (!root) {
    return Confidence::none;
  }
  const auto arena = (*root)->open_directory(k_arena_directory);
  if (!arena) {
    // A link is not followed; opening says so.
    const auto other = (*root)->identity_of(k_arena_directory);
    const Confidence here =
        other && other->type == io::FileType::symlink ? Confidence::by_name : detect_arena(**root);
    return here == Confidence::none && !find_tenants(files, path).empty() ? Confidence::by_name
                                                                          : here;
  }
  const Confidence inside = detect_arena(**arena);
  return inside == Confidence::none ? Confidence::by_name : inside;
}

}  // namespace varve::arena
