// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/user_access.hpp"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <optional>
#include <vector>

#include "io/access.hpp"
#include "io/disk_reserve.hpp"

namespace varve::io {

namespace {

constexpr std::uint32_t k_search_right = 1;
constexpr int k_max_checked_levels = 32;  // deeper entries are no part of any store

struct LocalAccount {
  std::uint32_t user = 0;
  std::string name;  // empty if the user database lacks the user, who then has no group
  std::vector<gid_t> groups = {};
};

LocalAccount local_account_of(std::uint32_t user) {
  constexpr std::size_t k_entry_bytes = 16384;
  constexpr int k_usual_groups = 64;
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> text(k_entry_bytes);
  if (::getpwuid_r(user, &entry, text.data(), text.size(), &found) != 0 || found == nullptr) {
    return {user, {}};
  }
  int count = k_usual_groups;
  std::vector<gid_t> groups;
  do {  // a failed call says how many there are
    groups.resize(static_cast<std::size_t>(count));
  } while (::getgrouplist(entry.pw_name, entry.pw_gid, groups.data(), &count) < 0 &&
           static_cast<std::size_t>(count) > groups.size());
  groups.resize(std::min(groups.size(), static_cast<std::size_t>(count)));
  return {user, entry.pw_name, std::move(groups)};
}

// As acl(5) has it: the first class that names the user decides.
bool grants(const Access& access, const LocalAccount& account, std::uint32_t rights) {
  const Permissions& all = access.permissions;
  const auto suffice = [rights](std::uint32_t given) { return (given & rights) == rights; };
  if (account.user == access.user) {
    return suffice(all.owner);
  }
  if (const auto named = all.users.find(account.user); named != all.users.end()) {
    return suffice(all.masked(named->second));
  }
  std::vector<std::uint32_t> of_groups;
  for (const gid_t group : account.groups) {
    if (group == access.group) {
      of_groups.push_back(all.masked(all.group));
    }
    if (const auto named = all.groups.find(group); named != all.groups.end()) {
      of_groups.push_back(all.masked(named->second));
    }
  }
  return of_groups.empty() ? suffice(all.others) : std::ranges::any_of(of_groups, suffice);
}

bool grants_contents(const Directory& directory, const LocalAccount& account, std::uint32_t rights,
                     int levels) {
  const auto entries = directory.list();
  return entries && std::ranges::all_of(*entries, [&](const DirectoryEntry& entry) {
           const bool is_directory = entry.identity.type == FileType::directory;
           if (!is_directory && entry.identity.type != FileType::regular) {
             return true;  // no store is read through a link
           }
           if (entry.name == k_reserve_name) {
             return true;  // it has no data, and is private in any store
           }
           const auto access = access_of(directory, entry.name);
           if (!access) {  // a writer may have removed it
             const auto now = directory.identity_of(entry.name);
             return !now && now.error().system_errno == ENOENT;
           }
           if (!is_directory) {
             return grants(*access, account, rights);
           }
           const auto below = directory.open_directory(entry.name);
           if (!below) {  // such as lost+found, which this process cannot pass on either
             return below.error().system_errno == EACCES || below.error().system_errno == ENOENT;
           }
           return grants(*access, account, rights | k_search_right) &&
                  (levels == 0 || grants_contents(**below, account, rights, levels - 1));
         });
}

}  // namespace

bool controls_this_process(std::uint32_t user) { return user == 0 || user == ::geteuid(); }

bool has_access(std::uint32_t user, const std::string& path, std::uint32_t rights) {
  FileSystem& files = posix_file_system();
  std::array<char, PATH_MAX> resolved{};
  const auto root = files.open_directory("/");
  if (!root || ::realpath(path.c_str(), resolved.data()) == nullptr) {
    return false;
  }
  const std::string place = resolved.data();
  const LocalAccount account = local_account_of(user);
  for (std::string above = place; above != "/";) {
    above = split_path(above).parent;
    const auto access = access_of(**root, '.' + above);
    if (!access || !grants(*access, account, k_search_right)) {
      return false;
    }
  }
  const auto access = access_of(**root, '.' + place);
  const auto identity = files.identity_of(place);
  if (!access || !identity) {
    return false;
  }
  if (identity->type != FileType::directory) {
    return grants(*access, account, rights);
  }
  if (!grants(*access, account, rights | k_search_right)) {
    return false;
  }
  if (access->user == user) {
    return true;
  }
  const auto directory = files.open_directory(place);
  return directory && grants_contents(**directory, account, rights, k_max_checked_levels);
}

std::string user_name(std::uint32_t user) {
  std::string name = local_account_of(user).name;
  return name.empty() ? std::to_string(user) : name;
}

}  // namespace varve::io
