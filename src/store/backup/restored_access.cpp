// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/restored_access.hpp"

#include <unistd.h>

#include <algorithm>
#include <ranges>

#include "io/join.hpp"
#include "io/warn.hpp"

namespace varve::store {

namespace {

// For a store that gets another owner. Ids may mean other users on this machine, so no list is
// kept.
io::Access for_new_owner(const io::Access& access, const io::Access& owner, std::uint32_t rights) {
  io::Permissions permissions = access.permissions.without_list();
  permissions.owner |= rights;
  return {owner.user, owner.group, permissions, access.special_bits};
}

}  // namespace

Result<std::optional<std::uint32_t>> restore_access(io::FileSystem& files,
                                                    const model::Catalogue& catalogue,
                                                    const model::TreeSurvey& survey,
                                                    const std::string& staged,
                                                    const std::string& target) {
  const io::SplitPath place = io::split_path(target);
  VARVE_ASSIGN(const auto parent, files.open_directory(place.parent));
  const auto prepared = io::access_of(*parent, place.name);
  const auto home = prepared ? prepared : io::access_of(*parent, ".");
  if (!home) {
    return std::nullopt;
  }
  const auto top = catalogue.access.find("");
  const bool recorded = top != catalogue.access.end();
  const io::Access was = recorded ? top->second : *home;
  const io::Access owner = prepared && prepared->user != 0 ? *prepared : was;
  const bool has_lists = std::ranges::any_of(catalogue.access, [](const auto& entry) {
    return entry.second.has_list() || entry.second.lacks_list;
  });
  // A list is of no use without the modes of the directories above it.
  const io::SetBy who =
      has_lists && owner.user == was.user ? io::SetBy::root_or_owner : io::SetBy::root;
  const auto access_for = [&](const std::string& path, bool is_directory) {
    if (path.empty() && is_directory && prepared && prepared->user == owner.user) {
      return *prepared;
    }
    const std::uint32_t rights = is_directory ? 07U : 06U;
    const auto found = catalogue.access.find(path);
    io::Access access = found != catalogue.access.end()
                            ? found->second
                            : io::Access{was.user, was.group, {rights, 0, 0}};
    if (is_directory && ::geteuid() != 0) {
      access.permissions.owner = rights;  // the restore has yet to write to it and rename it
    }
    return owner.user == was.user ? access : for_new_owner(access, owner, rights);
  };
  const io::SplitPath copy = io::split_path(staged);
  VARVE_ASSIGN(const auto work, files.open_directory(copy.parent));
  bool given = true;
  const auto give = [&](const std::string& path, bool is_directory) -> Result<void> {
    const std::string below = path.empty() ? copy.name : io::join(copy.name, path);
    if (is_directory) {
      VARVE_ASSIGN(const auto directory, model::open_directory_below(*work, below));
      given = io::set_access(*directory, access_for(path, true), target, who);
      return directory->sync();
    }
    VARVE_ASSIGN(const auto file, model::open_file_below(*work, below, io::OpenMode::read));
    given = io::set_access(*file, access_for(path, false), target, who);
    return file->sync();
  };
  for (const model::TreeSurvey::Item& item : std::views::reverse(survey.items)) {
    VARVE_TRY(give(item.entry.path, item.entry.is_directory()));
  }
  VARVE_ASSIGN(const io::FileIdentity made, work->identity_of(copy.name));
  VARVE_TRY(give("", made.type == io::FileType::directory));
  if (has_lists && (!given || owner.user != was.user)) {
    io::warn(target,
             "the store has a new owner, so its access control lists were not restored; set them "
             "again with setfacl");
  }
  if (given && !recorded && owner.user == 0) {
    return 0U;
  }
  return given || !recorded || owner.user == 0 ? std::nullopt : std::optional(owner.user);
}

}  // namespace varve::store
