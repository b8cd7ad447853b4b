// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/damaged_bytes.hpp"

#include <algorithm>
#include <functional>
#include <tuple>
#include <vector>

#include "engine/backup/backup_name.hpp"
#include "engine/files/aside.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/files/swap_note.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/access.hpp"
#include "jss/read/label_note.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/server_directory.hpp"

namespace varve::feed {

namespace {

std::string free_name_in(const io::Directory& folder, std::int64_t time_us) {
  const std::string time = model::time_in_name(time_us);
  std::string name = time;
  for (int number = 2; folder.identity_of(name); ++number) {
    name = time + '-' + std::to_string(number);
  }
  return name;
}

Result<void> keep_damaged_bytes(io::Directory& archive, const std::string& saved,
                                std::int64_t time_us) {
  if (!archive.identity_of(saved)) {
    return {};  // an earlier run has moved them
  }
  VARVE_ASSIGN(const auto folder, model::open_aside(archive, k_damaged_folder));
  VARVE_TRY(archive.rename(saved, *folder, free_name_in(*folder, time_us)));
  VARVE_TRY(folder->sync());
  return archive.sync();
}

bool describes_old_rows(const std::string& name) {
  using enum model::EntryKind;
  const model::EntryKind kind = model::kind_of(jss::k_entries, name);
  const bool is_own = name.starts_with("varve-") || name.starts_with("seg_");
  return (kind == log || kind == cache || (kind == saved && is_own)) &&
         !name.starts_with("varve-feed.") && name != k_damaged_folder &&
         name != jss::k_label_note_name;
}

// Returns the names that it has moved.
Result<std::vector<std::string>> move_aside(
    io::Directory& archive, std::int64_t now_us,
    const std::function<bool(const std::string& name)>& is_wanted) {
  VARVE_ASSIGN(auto entries, archive.list());
  std::erase_if(entries, [&](const auto& entry) { return !is_wanted(entry.name); });
  std::vector<std::string> moved;
  if (entries.empty()) {
    return moved;
  }
  // The segments go first, because their absence makes the next run finish this work.
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  VARVE_ASSIGN(const auto folder, model::open_aside(archive, k_damaged_folder));
  VARVE_ASSIGN(const auto remains, model::open_aside(*folder, free_name_in(*folder, now_us)));
  for (const io::DirectoryEntry& entry : entries) {
    VARVE_TRY(archive.rename(entry.name, *remains, entry.name));
    VARVE_TRY(remains->sync());
    VARVE_TRY(archive.sync());
    moved.push_back(entry.name);
  }
  return moved;
}

}  // namespace

Result<void> clear_up_repair(io::FileSystem& files, const std::string& archive,
                             std::int64_t time_us) {
  const io::SplitPath split = io::split_path(io::resolve_last_component(files, archive));
  VARVE_ASSIGN(const auto parent, files.open_directory(split.parent));
  VARVE_ASSIGN(const auto directory, files.open_directory(archive));
  const std::string suffix = ".before-salvage-" + model::time_in_name(time_us);
  // A directory that cannot be renamed has its original inside.
  const bool is_outside = parent->identity_of(split.name + suffix).has_value();
  io::Directory& place = is_outside ? *parent : *directory;
  const std::string original =
      (is_outside ? split.name : std::string(model::k_inner_original_stem)) + suffix;
  if (!place.identity_of(original)) {
    return {};
  }
  const std::string saved = is_outside ? std::string(model::k_lost_and_found_name)
                                       : original + std::string(model::k_lost_and_found_suffix);
  VARVE_TRY(keep_damaged_bytes(*directory, saved, time_us));
  model::remove_tree(place, original);
  return place.sync();
}

Result<void> set_remains_aside(io::Directory& archive, std::int64_t now_us) {
  VARVE_TRY(move_aside(archive, now_us, describes_old_rows));
  return {};
}

Result<std::vector<std::string>> set_orphaned_rewrites_aside(io::Directory& archive,
                                                             std::int64_t now_us) {
  return move_aside(archive, now_us, [&](const std::string& name) {
    return jss::is_only_copy(archive, name).value_or(false);
  });
}

void expire_damaged_bytes(io::Directory& archive, std::int64_t before_us) {
  const auto folder = archive.open_directory(k_damaged_folder);
  if (!folder) {
    return;
  }
  const std::string first_kept = model::time_in_name(before_us);
  for (const auto& entry : (*folder)->list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name < first_kept) {
      model::remove_tree(**folder, entry.name);
    }
  }
  std::ignore = archive.remove_directory(k_damaged_folder);  // if it is empty
}

}  // namespace varve::feed
