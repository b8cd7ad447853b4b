// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/take_after.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string>

#include "io/system_file.hpp"

namespace varve::io {

namespace {

constexpr mode_t k_others = 07;
constexpr mode_t k_group = 070;
constexpr mode_t k_owner_writes = S_IRUSR | S_IWUSR;
constexpr mode_t k_group_writes = S_IRGRP | S_IWGRP;

// What the process may not give stays as it is; the mode is set while the file is still its own.
Result<void> give(int made, const std::string& path, const struct stat& like) {
  struct stat now{};
  (void)!::fchown(made, static_cast<uid_t>(-1), like.st_gid);
  if (::fstat(made, &now) != 0) {
    return fail_errno(errno, "stat", path);
  }
  mode_t mode = like.st_mode & (S_ISDIR(like.st_mode) ? 03777 : 0777);
  if (now.st_gid != like.st_gid) {
    mode = (mode & ~k_group) | ((mode & k_others) << 3);
  }
  if ((now.st_mode & 07777) != mode && ::fchmod(made, mode) != 0) {
    return fail_errno(errno, "chmod", path);
  }
  const bool same_owner = now.st_uid == like.st_uid || like.st_uid == 0 ||  // root reads everything
                          ::fchown(made, like.st_uid, static_cast<gid_t>(-1)) == 0;
  if (!same_owner && (like.st_mode & S_IRUSR) != 0 && (mode & (S_IRGRP | S_IROTH)) == 0) {
    auto refused = fail_errno(EACCES, "chown", path);
    refused.error().message =
        "the store belongs to another user, who could not read the files that you create; run as "
        "the store's owner";
    return refused;
  }
  return {};
}

// Whether the group may put another file into the place of any in the directory.
bool group_writes(const struct stat& home) {
  return (home.st_mode & (S_IWGRP | S_ISVTX)) == S_IWGRP;
}

// Who may not give the file away goes on with one of their own.
void give_as_directory(int made, const struct stat& home, MadeFor use) {
  const bool grouped = ::fchown(made, static_cast<uid_t>(-1), home.st_gid) == 0;
  if (grouped && use == MadeFor::writing && group_writes(home)) {
    (void)::fchmod(made, k_owner_writes | k_group_writes);
  }
  (void)!::fchown(made, home.st_uid, static_cast<gid_t>(-1));
}

}  // namespace

Result<void> take_after(File& made, const Directory& home, std::string_view like, MadeFor use) {
  const auto file = descriptor_of(made);
  const auto directory = descriptor_of(home);
  struct stat place{};
  struct stat old{};
  if (!file || !directory || ::fstat(*directory, &place) != 0) {
    return {};
  }
  const std::string name(like);
  if (::fstatat(*directory, name.c_str(), &old, AT_SYMLINK_NOFOLLOW) != 0 ||
      !S_ISREG(old.st_mode)) {
    give_as_directory(*file, place, use);
    return {};
  }
  if (use == MadeFor::writing) {
    old.st_mode |= k_owner_writes;
    if ((old.st_mode & S_IRGRP) != 0 && group_writes(place)) {
      old.st_mode |= S_IWGRP;
    }
  }
  return give(*file, made.path(), old);
}

Result<void> take_after(Directory& made, const Directory& like) {
  const auto to = descriptor_of(made);
  const auto from = descriptor_of(like);
  struct stat info{};
  if (!to || !from || ::fstat(*from, &info) != 0) {
    return {};
  }
  return give(*to, made.path(), info);
}

}  // namespace varve::io
