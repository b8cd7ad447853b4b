// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/saved_access.hpp"

#include <map>
#include <optional>
#include <utility>

#include "engine/backup/catalogue_check.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "io/secret.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

namespace {

// By path relative to `copy`, which may be a tenant. Empty if no catalogue records any.
std::map<std::string, io::Access> recorded_access(io::FileSystem& files, std::string copy) {
  std::map<std::string, io::Access> out;
  std::string prefix;
  for (int level = 0; level < k_max_levels_in_backup; ++level) {
    const io::SplitPath place = io::split_path(copy);
    if (const auto catalogue = read_catalogue(files, place.parent);
        catalogue && catalogue->store == place.name) {
      for (const auto& [path, access] : catalogue->access) {
        if (path.starts_with(prefix)) {
          out.emplace(path.substr(prefix.size()), access);
        }
      }
      break;
    }
    prefix.insert(0, place.name + '/');
    copy = place.parent;
  }
  return out;
}

// The owner keeps all rights, and can always change the others.
io::Permissions permissions_within(const io::Access& now, const io::Access& then) {
  const io::Permissions& had = then.permissions;
  const auto of_group = [&](std::uint32_t group) {
    const auto named = had.groups.find(group);
    return group == then.group         ? had.masked(had.group)
           : named != had.groups.end() ? had.masked(named->second)
                                       : had.others;
  };
  io::Permissions out = now.permissions;
  out.others &= had.others;
  out.group &= of_group(now.group);
  for (auto& [group, rights] : out.groups) {
    rights &= of_group(group);
  }
  for (auto& [user, rights] : out.users) {
    const auto named = had.users.find(user);
    rights &= user == then.user          ? had.owner
              : named != had.users.end() ? had.masked(named->second)
                                         : had.others;
  }
  // The mask shows as the group's bits of the mode, by which Warm judges its key.
  if (out.mask && out != now.permissions) {
    std::uint32_t granted = out.group;
    for (const auto* const named : {&out.users, &out.groups}) {
      for (const auto& [id, rights] : *named) {
        granted |= rights;
      }
    }
    *out.mask &= granted;
  }
  return out;
}

// False if either cannot be read.
bool is_same_key(io::FileSystem& files, const std::string& one, const std::string& other) {
  constexpr std::size_t k_max_key_bytes = 256;
  const auto first = io::read_secret(files, one, k_max_key_bytes);
  return first && io::read_secret(files, other, k_max_key_bytes) == *first;
}

Result<void> set_entry_access(const io::Directory& root, const TreeEntry& entry,
                              const io::Access& access, const std::string& shown) {
  if (entry.is_directory()) {
    VARVE_ASSIGN(const auto directory, open_directory_below(root, entry.path));
    io::set_access(*directory, access, shown, io::SetBy::root_or_owner);
    return directory->sync();
  }
  VARVE_ASSIGN(const auto file, open_file_below(root, entry.path, io::OpenMode::read));
  io::set_access(*file, access, shown, io::SetBy::root_or_owner);
  return file->sync();
}

}  // namespace

Result<void> limit_to_saved_access(const Format& format, io::FileSystem& files,
                                   const std::string& copy, const std::string& store,
                                   const std::string& staged) {
  VARVE_ASSIGN(const io::FileIdentity top, files.identity_of(staged));
  if (top.type != io::FileType::directory) {
    return {};  // a store of one file is its own counterpart
  }
  VARVE_ASSIGN(const auto root, files.open_directory(staged));
  VARVE_ASSIGN(const auto copied, files.open_directory(copy));
  const auto everything = [](const TreeEntry&) { return Treatment{}; };
  VARVE_ASSIGN(const TreeSurvey survey, survey_tree(*root, everything, Unreadable::leave));
  std::optional<std::map<std::string, io::Access>> recorded;
  for (const TreeSurvey::Item& item : survey.items) {
    const TreeEntry& entry = item.entry;
    const std::string own = io::join(store, entry.path);
    // Whatever had taken a key's place says nothing about who may read the key.
    if (entry.name == format.descriptor().outside_key.file
            ? is_same_key(files, own, io::join(staged, entry.path))
            : files.identity_of(own).has_value()) {
      continue;
    }
    if (!recorded) {
      recorded = recorded_access(files, copy);
    }
    const auto listed = recorded->find(entry.path);
    const auto then = listed != recorded->end() ? std::optional(listed->second)
                                                : io::access_of(*copied, entry.path);
    auto now = io::access_of(*root, entry.path);
    if (!then || !now) {
      continue;  // it is not from this copy, or the file system has no modes
    }
    if (io::Permissions limited = permissions_within(*now, *then); limited != now->permissions) {
      now->permissions = std::move(limited);
      VARVE_TRY(set_entry_access(*root, entry, *now, own));
    }
  }
  return {};
}

}  // namespace varve::model
