// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/superseded.hpp"

#include <algorithm>

#include "arena/codec/entries.hpp"
#include "arena/read/later_generations.hpp"
#include "base/ensure.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

// Whether `name` is the temporary name under which `target` was being written.
bool is_staging_name(std::string_view name, std::string_view target) {
  return name.starts_with("." + std::string(target) + ".") && name.contains(".tmp");
}

bool is_log_file(const io::DirectoryEntry& entry) {
  const std::string& name = entry.name;
  return entry.identity.type == io::FileType::regular &&
         (segment_number(name) || name == k_manifest_name || name == k_committed_end_name ||
          name == std::string(k_manifest_name) + std::string(k_sidecar_suffix) ||
          is_staging_name(name, k_manifest_name) || is_image_name(name));
}

Result<std::vector<io::DirectoryEntry>> entries_by_name(const io::Directory& directory) {
  VARVE_ASSIGN(auto entries, directory.list());
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  return entries;
}

Result<void> add_old_directory(const io::Directory& parent, const std::string& prefix,
                               const std::string& name, Superseded& out) {
  VARVE_ASSIGN(const auto directory, parent.open_directory(name));
  VARVE_ASSIGN(const auto entries, entries_by_name(*directory));
  const auto foreign = std::ranges::find_if_not(entries, is_log_file);
  if (foreign == entries.end()) {
    model::Removal removal{prefix + name};
    for (const io::DirectoryEntry& entry : entries) {
      removal.bytes += entry.identity.size_bytes;
    }
    out.removable.push_back(std::move(removal));
  } else {
    out.warning += (out.warning.empty() ? "" : "; ") + prefix + name +
                   " is not removed because it contains " + foreign->name;
  }
  return {};
}

}  // namespace

Result<void> refuse_foreign_files(const io::Directory& live, bool is_generation,
                                  std::uint32_t last_segment) {
  VARVE_ASSIGN(const auto entries, entries_by_name(live));
  for (const io::DirectoryEntry& entry : entries) {
    const std::string path = live.path() + "/" + entry.name;
    if (entry.name == k_document_checkpoint_name) {
      return fail(ErrorCode::unsupported, "checkpoint-unsupported",
                  "only the engine can compact a generation that has a document checkpoint", path);
    }
    if ((is_generation && !is_log_file(entry)) || segment_number(entry.name) > last_segment) {
      return fail(ErrorCode::unsupported, "foreign-file",
                  "this is not part of the log, and would be lost with the old generation; move it "
                  "out of the store and compact again",
                  path);
    }
  }
  return {};
}

Result<Superseded> superseded(const StoreMap& map, std::string_view live) {
  Superseded out;
  VARVE_ASSIGN(const auto entries, entries_by_name(*map.arena));
  VARVE_ASSIGN(const auto later, later_generations(*map.arena, live));
  std::vector<model::Removal> staged_pointers;
  for (const io::DirectoryEntry& entry : entries) {
    const std::string& name = entry.name;
    if (std::ranges::find(later, name) != later.end()) {
      out.warning += (out.warning.empty() ? "" : "; ") + map.arena_prefix + name +
                     " is not removed because it may have records that the live generation lacks";
    } else if (entry.identity.type == io::FileType::regular &&
               is_staging_name(name, k_pointer_name)) {
      staged_pointers.push_back({map.arena_prefix + name, entry.identity.size_bytes});
    } else if (entry.identity.type == io::FileType::directory && valid_generation_name(name)) {
      VARVE_TRY(add_old_directory(*map.arena, map.arena_prefix, name, out));
    } else if (entry.identity.type == io::FileType::regular &&
               (segment_number(name) || name == k_committed_end_name)) {
      out.removable.push_back({map.arena_prefix + name, entry.identity.size_bytes});
    }
  }
  for (const std::string& name : map.abandoned) {
    VARVE_TRY(add_old_directory(*map.store, "", name, out));
  }
  // Last, because each identifies its generation as unpublished.
  out.removable.insert(out.removable.end(), staged_pointers.begin(), staged_pointers.end());
  return out;
}

Result<void> remove_superseded(const StoreMap& map, const model::Removal& removal) {
  const bool in_store = std::ranges::count(map.abandoned, removal.file) != 0;
  VARVE_ENSURE(in_store || removal.file.starts_with(map.arena_prefix));
  io::Directory& parent = in_store ? *map.store : *map.arena;
  const std::string name = removal.file.substr(in_store ? 0 : map.arena_prefix.size());
  return in_store || valid_generation_name(name) ? remove_log_directory(parent, name)
                                                 : parent.remove_file(name);
}

Result<void> mark_later_generations(const io::Directory& arena, std::string_view live) {
  VARVE_ASSIGN(const auto later, later_generations(arena, live));
  for (const std::string& name : later) {
    VARVE_ASSIGN(const auto generation, arena.open_directory(name));
    if (!generation->identity_of(k_keep_marker_name)) {
      VARVE_ASSIGN(const auto marker,
                   generation->open_file(k_keep_marker_name, io::OpenMode::create));
      VARVE_TRY(io::take_after(*marker, *generation, segment_name(0), io::MadeFor::reading));
    }
    VARVE_TRY(generation->sync());
  }
  return {};
}

Result<void> remove_log_directory(io::Directory& parent, const std::string& name) {
  {
    VARVE_ASSIGN(const auto directory, parent.open_directory(name));
    VARVE_ASSIGN(const auto entries, directory->list());
    for (const io::DirectoryEntry& entry : entries) {
      if (is_log_file(entry)) {
        VARVE_TRY(directory->remove_file(entry.name));
      }
    }
  }
  return parent.remove_directory(name);
}

}  // namespace varve::arena
