// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/store_entries.hpp"

#include <algorithm>

#include "arena/codec/entries.hpp"

namespace varve::arena {

namespace {

bool is_file_or_sidecar(std::string_view name, std::string_view file) {
  return name == file || (name.starts_with(file) && name.substr(file.size()) == k_sidecar_suffix);
}

// By its name, since a writer may have made it after the store was mapped.
bool is_generation(const StoreMap& map, const std::string& path) {
  const std::string name = io::split_path(path).name;
  return name.starts_with(k_generation_prefix) && path == arena_entry(map, name);
}

EntryRole role_in_root(const std::string& name) {
  if (is_file_or_sidecar(name, k_schema_name)) {
    return EntryRole::schema;
  }
  if (name == k_salt_name || name == k_master_key_name || name == k_key_check_name) {
    return EntryRole::key;
  }
  switch (model::kind_of(k_entries, name)) {
    case model::EntryKind::lock:
      return EntryRole::lock;
    case model::EntryKind::cache:
      return EntryRole::cache;
    default:
      return EntryRole::unknown;
  }
}

EntryRole role_in_log(const StoreMap& map, const model::TreeEntry& entry) {
  if (entry.path == arena_entry(map, k_pointer_name)) {
    return EntryRole::pointer;
  }
  if (entry.path == arena_entry(map, k_first_record_name)) {
    return EntryRole::first_record;
  }
  if (entry.path == arena_entry(map, k_counts_name)) {
    return EntryRole::counts;
  }
  if (is_file_or_sidecar(entry.name, k_manifest_name)) {
    return EntryRole::manifest;
  }
  if (segment_number(entry.name)) {
    return entry.path == live_entry(map, entry.name) ? EntryRole::segment
                                                     : EntryRole::inactive_segment;
  }
  if (entry.name == k_document_checkpoint_name) {
    return EntryRole::checkpoint;
  }
  return entry.name == k_committed_end_name || is_image_name(entry.name) ? EntryRole::cache
                                                                         : EntryRole::unknown;
}

}  // namespace

std::string arena_entry(const StoreMap& map, std::string_view name) {
  return (map.store_is_arena ? "" : std::string(k_arena_directory) + '/') + std::string(name);
}

std::string live_entry(const StoreMap& map, std::string_view name) {
  return arena_entry(map, (map.live_sub.empty() ? "" : map.live_sub + '/') + std::string(name));
}

EntryRole role_of(const StoreMap& map, const model::TreeEntry& entry) {
  const bool in_arena = entry.path == arena_entry(map, entry.name);
  if (entry.is_directory()) {
    const model::EntryKind kind = model::kind_of(k_entries, entry.name);
    if (entry.parent.empty() && kind == model::EntryKind::temporary) {
      return EntryRole::temporary;
    }
    if (entry.parent.empty() && kind == model::EntryKind::cache) {
      return EntryRole::cache;
    }
    const bool is_arena = !map.store_is_arena && entry.path == k_arena_directory;
    return is_arena || is_generation(map, entry.path) ? EntryRole::log_directory
                                                      : EntryRole::unknown;
  }
  const EntryRole role =
      in_arena || is_generation(map, entry.parent) ? role_in_log(map, entry) : EntryRole::unknown;
  return role == EntryRole::unknown && entry.parent.empty() ? role_in_root(entry.name) : role;
}

}  // namespace varve::arena
