// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/access.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sys/vfs.h>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <tuple>

#include "io/publish.hpp"
#include "io/system_file.hpp"

namespace varve::io {

namespace {

bool apply_access(int descriptor, const Access& access, const std::string& shown, SetBy who) {
  const uid_t self = ::geteuid();
  if (self == 0 || (self == access.user && who == SetBy::root_or_owner)) {
    std::ignore = give_access(descriptor, access, shown, RootOwner::required);
    struct stat now{};
    return ::fstat(descriptor, &now) == 0 && now.st_uid == access.user;
  }
  return self == access.user;
}

// A bind mount can have its parent's device.
bool is_mount_root([[maybe_unused]] int descriptor) {
#ifdef STATX_ATTR_MOUNT_ROOT
  struct statx info{};
  return ::statx(descriptor, "", AT_EMPTY_PATH, 0, &info) == 0 &&
         (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
#else
  return false;
#endif
}

// overlayfs may refuse to rename a directory of a lower layer, which only an attempt shows. One
// onto a directory that is not empty cannot succeed, and fails with EXDEV before ENOTEMPTY.
bool is_held_by_lower_layer(int parent, const std::string& name) {
  constexpr int k_overlay_magic = 0x794c7630;
  struct statfs system{};
  if (::fstatfs(parent, &system) != 0 || system.f_type != k_overlay_magic) {
    return false;
  }
  const std::string probe = staging_name(system_environment(), ".varve-probe-");
  const std::string content = probe + "/content";
  const bool held = ::mkdirat(parent, probe.c_str(), 0700) == 0 &&
                    ::mkdirat(parent, content.c_str(), 0700) == 0 &&
                    ::renameat(parent, name.c_str(), parent, probe.c_str()) != 0 && errno == EXDEV;
  ::unlinkat(parent, content.c_str(), AT_REMOVEDIR);
  ::unlinkat(parent, probe.c_str(), AT_REMOVEDIR);
  return held;
}

}  // namespace

Result<std::uint64_t> birth_of(const Directory& home, const std::string& name) {
  const auto descriptor = descriptor_of(home);
  if (!descriptor) {
    return home.identity_of(name).value_or(FileIdentity()).inode;
  }
  struct statx info{};
  // Older kernels and some containers do not offer the call.
  if (::statx(*descriptor, name.c_str(), 0, STATX_BTIME, &info) != 0 && errno != ENOENT &&
      errno != ENOSYS && errno != EPERM && errno != EACCES) {
    return fail_errno(errno, "stat", home.path() + '/' + name);
  }
  if ((info.stx_mask & STATX_BTIME) == 0 || info.stx_btime.tv_sec <= 0) {
    return 0;
  }
  return static_cast<std::uint64_t>(info.stx_btime.tv_sec) * 1'000'000 +
         info.stx_btime.tv_nsec / 1000;
}

bool set_access(File& file, const Access& access, const std::string& shown, SetBy who) {
  const auto descriptor = descriptor_of(file);
  return !descriptor || apply_access(*descriptor, access, shown, who);
}

bool set_access(Directory& directory, const Access& access, const std::string& shown, SetBy who) {
  const auto descriptor = descriptor_of(directory);
  return !descriptor || apply_access(*descriptor, access, shown, who);
}

bool is_writable(const Directory& directory) {
  const auto descriptor = descriptor_of(directory);
  return !descriptor || ::faccessat(*descriptor, ".", W_OK, AT_EACCESS) == 0;
}

bool can_rename(const Directory& parent, const Directory& directory) {
  const auto above = descriptor_of(parent);
  const auto own = descriptor_of(directory);
  struct stat outer{};
  struct stat inner{};
  if (!above || !own || ::fstat(*above, &outer) != 0 || ::fstat(*own, &inner) != 0) {
    return true;
  }
  return outer.st_dev == inner.st_dev && !is_mount_root(*own) && is_writable(parent) &&
         !is_held_by_lower_layer(*above, split_path(directory.path()).name);
}

std::string resolve_last_component(FileSystem& files, const std::string& path) {
  const SplitPath split = split_path(path);
  const auto parent = files.open_directory(split.parent);
  const auto target = files.identity_of(path);
  if (!parent || !target) {
    return path;
  }
  const auto is_target = [&](const Result<FileIdentity>& other) {
    return other && other->same_object(*target);
  };
  std::array<char, PATH_MAX> real{};
  if (is_target((*parent)->identity_of(split.name)) ||
      ::realpath(path.c_str(), real.data()) == nullptr ||
      !is_target(files.identity_of(real.data()))) {
    return path;
  }
  return real.data();
}

std::string resolve_link(FileSystem& files, const std::string& path) {
  constexpr int k_max_links = 8;
  std::string at = resolve_last_component(files, path);
  for (int links = 0; links < k_max_links && !files.identity_of(at); ++links) {
    const SplitPath split = split_path(at);
    const auto parent = files.open_directory(split.parent);
    const auto descriptor = parent ? descriptor_of(**parent) : std::nullopt;
    std::array<char, PATH_MAX> target{};
    if (!descriptor ||
        ::readlinkat(*descriptor, split.name.c_str(), target.data(), target.size() - 1) <= 0) {
      break;
    }
    at = target.front() == '/' ? target.data() : split.parent + '/' + target.data();
  }
  return at;
}

}  // namespace varve::io
