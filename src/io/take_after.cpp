// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/take_after.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <tuple>

#include "io/access.hpp"
#include "io/join.hpp"
#include "io/system_file.hpp"

namespace varve::io {

namespace {

constexpr std::uint32_t k_read_write = Permissions::k_read | Permissions::k_write;

// `shown` is the path for a warning.
Result<void> give(int made, const std::string& path, const Access& like, const std::string& shown) {
  VARVE_ASSIGN(const bool has_owner, give_access(made, like, shown, RootOwner::optional));
  struct stat now{};
  if (has_owner || (like.permissions.owner & Permissions::k_read) == 0 ||
      (::fstat(made, &now) == 0 && (now.st_mode & (S_IRGRP | S_IROTH)) != 0)) {
    return {};
  }
  auto refused = fail_errno(EACCES, "chown", path);
  refused.error().message =
      "the store belongs to another user, who could not read the files that you create; run as "
      "the store's owner";
  return refused;
}

// Whether these rights let somebody put another file into the place of any in the directory.
bool replaces_files(const Access& home, std::uint32_t rights) {
  return (home.permissions.masked(rights) & Permissions::k_write) != 0 &&
         (home.special_bits & S_ISVTX) == 0;
}

void make_writable(Permissions& file, const Access& home) {
  // `chmod a-w` has cleared the bit in the mask too.
  if ((file.owner & Permissions::k_write) == 0 && file.mask && home.permissions.mask &&
      replaces_files(home, Permissions::k_all)) {
    *file.mask |= Permissions::k_write;
  }
  file.owner |= k_read_write;
  if ((file.masked(file.group) & Permissions::k_read) != 0 &&
      replaces_files(home, home.permissions.group)) {
    file.unmask(Permissions::k_write);
    file.group |= Permissions::k_write;
  }
}

// Who may not give the file away goes on with one of their own.
void give_as_directory(int made, const std::string& path, const Access& home, MadeFor use) {
  const bool grouped = ::fchown(made, static_cast<uid_t>(-1), home.group) == 0;
  const bool has_list = home.defaults && home.defaults->mask;
  if (grouped && use == MadeFor::writing &&
      replaces_files(
          home, home.permissions.mask && has_list ? Permissions::k_all : home.permissions.group)) {
    Permissions shared{k_read_write, k_read_write, 0};
    if (has_list) {  // as if it had been created here with mode 0660
      shared = *home.defaults;
      shared.owner = k_read_write;
      shared.mask = shared.masked(k_read_write);
      shared.others = 0;
    }
    std::ignore = give_access(made, {home.user, home.group, shared}, path, RootOwner::required);
  }
  (void)!::fchown(made, home.user, static_cast<gid_t>(-1));
}

bool is_regular_file(const Directory& home, const std::string& name) {
  const auto directory = descriptor_of(home);
  struct stat info{};
  return directory && ::fstatat(*directory, name.c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISREG(info.st_mode);
}

}  // namespace

Result<void> take_after(File& made, const Directory& home, std::string_view like, MadeFor use) {
  const auto file = descriptor_of(made);
  const auto place = file ? access_of(home, ".") : std::nullopt;
  if (!place) {
    return {};
  }
  const std::string name(like);
  auto old = is_regular_file(home, name) ? access_of(home, name) : std::nullopt;
  if (!old) {
    give_as_directory(*file, made.path(), *place, use);
    return {};
  }
  if (use == MadeFor::writing) {
    make_writable(old->permissions, *place);
  }
  return give(*file, made.path(), *old, join(home.path(), name));
}

Result<void> take_after(Directory& made, const Directory& home, const std::string& like) {
  const auto directory = descriptor_of(made);
  const auto old = directory ? access_of(home, like) : std::nullopt;
  if (!old) {
    return {};
  }
  return give(*directory, made.path(), *old, like == "." ? home.path() : join(home.path(), like));
}

std::string_view replaced_or(const Directory& home, std::string_view name, std::string_view other) {
  return is_regular_file(home, std::string(name)) ? name : other;
}

}  // namespace varve::io
