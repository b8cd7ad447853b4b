// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/restored_access.hpp"

#include <ranges>

#include "io/join.hpp"

namespace varve::store {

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
  const auto access_for = [&](const std::string& path, bool is_directory) {
    if (path.empty() && is_directory && prepared && prepared->user == owner.user) {
      return *prepared;
    }
    const auto found = catalogue.access.find(path);
    io::Access access = found != catalogue.access.end()
                            ? found->second
                            : io::Access{was.user, was.group, is_directory ? 0700U : 0600U};
    if (owner.user != was.user) {
      access.user = owner.user;
      access.group = owner.group;
      access.mode |= is_directory ? 0700U : 0600U;
    }
    return access;
  };
  const io::SplitPath copy = io::split_path(staged);
  VARVE_ASSIGN(const auto work, files.open_directory(copy.parent));
  bool given = true;
  const auto give = [&](const std::string& path, bool is_directory) -> Result<void> {
    const std::string below = path.empty() ? copy.name : io::join(copy.name, path);
    if (is_directory) {
      VARVE_ASSIGN(const auto directory, model::open_directory_below(*work, below));
      given = io::set_access(*directory, access_for(path, true));
      return directory->sync();
    }
    VARVE_ASSIGN(const auto file, model::open_file_below(*work, below, io::OpenMode::read));
    given = io::set_access(*file, access_for(path, false));
    return file->sync();
  };
  for (const model::TreeSurvey::Item& item : std::views::reverse(survey.items)) {
    VARVE_TRY(give(item.entry.path, item.entry.is_directory()));
  }
  VARVE_ASSIGN(const io::FileIdentity made, work->identity_of(copy.name));
  VARVE_TRY(give("", made.type == io::FileType::directory));
  if (given && !recorded && owner.user == 0) {
    return 0U;
  }
  return given || !recorded || owner.user == 0 ? std::nullopt : std::optional(owner.user);
}

}  // namespace varve::store
