// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/caches.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/files/tree_walk.hpp"

namespace varve::model {

namespace {

// Followed by the cache's own name.
constexpr std::string_view k_stale_prefix = ".varve-stale-";

}  // namespace

Result<std::vector<WriteReport::Action>> invalidate_caches(io::Directory& store, EntryRules rules,
                                                           bool dry_run) {
  VARVE_ASSIGN(auto entries, store.list());
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  std::vector<WriteReport::Action> actions;
  std::vector<std::string> renamed;
  for (const auto& [name, identity] : entries) {
    if (name.starts_with(k_stale_prefix) && !dry_run) {
      remove_tree(store, name);  // left by a crash
    }
  }
  for (const auto& [name, identity] : entries) {
    if (kind_of(rules, name) != EntryKind::cache) {
      continue;
    }
    actions.push_back({name, std::string(k_remove_cache), 0, 0});
    if (dry_run) {
      continue;
    }
    const bool is_directory = identity.type == io::FileType::directory;
    if (is_directory) {
      renamed.push_back(std::string(k_stale_prefix) + name);
    }
    auto gone = is_directory ? store.rename(name, store, renamed.back()) : store.remove_file(name);
    if (!gone) {
      gone.error().message += "; this cache must be removed before the log changes";
      return std::unexpected(std::move(gone).error());
    }
  }
  if (!actions.empty() && !dry_run) {
    VARVE_TRY(store.sync());
  }
  for (const std::string& name : renamed) {
    remove_tree(store, name);
  }
  return actions;
}

}  // namespace varve::model
