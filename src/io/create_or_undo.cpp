// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/create_or_undo.hpp"

#include <algorithm>
#include <cerrno>
#include <vector>

namespace varve::io {

namespace {

void remove_entry(Directory& directory, const std::string& name, FileType type) {
  (void)(type == FileType::directory ? directory.remove_directory(name)
                                     : directory.remove_file(name));
}

void remove_new_entries(Directory& directory, std::initializer_list<std::string_view> prefixes,
                        const std::vector<DirectoryEntry>& before) {
  const auto entries = directory.list();
  if (!entries) {
    return;
  }
  for (const std::string_view prefix : prefixes) {
    for (const DirectoryEntry& entry : *entries) {
      if (!entry.name.starts_with(prefix) ||
          std::ranges::find(before, entry.name, &DirectoryEntry::name) != before.end()) {
        continue;
      }
      if (const auto inner = directory.open_directory(entry.name)) {
        remove_new_entries(**inner, prefixes, {});
      }
      remove_entry(directory, entry.name, entry.identity.type);
    }
  }
  (void)directory.sync();
}

void remove_new_path(FileSystem& files, const SplitPath& path) {
  const auto parent = files.open_directory(path.parent);
  if (!parent) {
    return;
  }
  // A dangling symbolic link looked like a missing path, but was there before.
  if (const auto made = (*parent)->identity_of(path.name);
      made && made->type != FileType::symlink) {
    remove_entry(**parent, path.name, made->type);
    (void)(*parent)->sync();
  }
}

}  // namespace

bool is_lost_and_found(const DirectoryEntry& entry) {
  return entry.name == "lost+found" && entry.identity.type == FileType::directory;
}

Result<void> create_or_undo(FileSystem& files, const std::string& path,
                            std::initializer_list<std::string_view> prefixes,
                            const std::function<Result<void>()>& create) {
  std::vector<SplitPath> missing;  // innermost first
  std::vector<DirectoryEntry> before;
  for (std::string at = path;;) {
    const auto identity = files.identity_of(at);
    if (identity) {
      if (missing.empty() && identity->type == FileType::directory) {
        VARVE_ASSIGN(const auto directory, files.open_directory(path));
        VARVE_ASSIGN(before, directory->list());
      }
      break;
    }
    if (identity.error().system_errno != ENOENT) {
      return std::unexpected(identity.error());
    }
    SplitPath split = split_path(at);
    // After a missing directory, ".." can lead to something that exists.
    if (split.name.empty() || split.name == ".." || split.parent == at) {
      return create();
    }
    at = split.parent;
    missing.push_back(std::move(split));
  }
  auto created = create();
  if (created || created.error().system_errno == EEXIST ||
      created.error().code == ErrorCode::locked) {
    return created;
  }
  if (const auto directory = files.open_directory(path)) {
    remove_new_entries(**directory, prefixes, before);
  }
  for (const SplitPath& made : missing) {
    remove_new_path(files, made);
  }
  return created;
}

}  // namespace varve::io
