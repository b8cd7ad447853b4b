// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads and sets owners and permissions (access.hpp). A new file is private, so the order is group,
// permissions, owner: at no step does it grant more than at the end, and the permissions are set
// while it still belongs to the process.
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "io/access.hpp"
#include "io/join.hpp"
#include "io/system_file.hpp"
#include "io/warn.hpp"

namespace varve::io {

namespace {

constexpr const char* k_access_attribute = "system.posix_acl_access";
constexpr const char* k_default_attribute = "system.posix_acl_default";
constexpr std::size_t k_max_attribute_bytes = std::size_t{64} << 10;  // Linux's limit

bool means_no_list(int error) { return error == ENODATA || error == ENOTSUP || error == ENOSYS; }

// False if it cannot be read. `list` is unchanged if there is none.
bool read_list(const std::string& path, const char* attribute, std::optional<Permissions>& list) {
  if (::getxattr(path.c_str(), attribute, nullptr, 0) < 0) {
    return means_no_list(errno);
  }
  std::string value(k_max_attribute_bytes, '\0');
  const ssize_t length = ::getxattr(path.c_str(), attribute, value.data(), value.size());
  value.resize(length < 0 ? 0 : static_cast<std::size_t>(length));
  list = Permissions::of_attribute(value);
  return list.has_value();
}

// Attributes are read by path: opening a file takes read permission, and closing it would release
// the record locks that the process has on it, such as SQLite's. Empty if no path leads to it.
std::string path_to(const Directory& home, int descriptor, const std::string& below,
                    const struct stat& wanted) {
  for (const std::string& start : {"/proc/self/fd/" + std::to_string(descriptor), home.path()}) {
    std::string path = join(start, below);
    if (struct stat found{}; ::stat(path.c_str(), &found) == 0 && found.st_dev == wanted.st_dev &&
                             found.st_ino == wanted.st_ino) {
      return path;
    }
  }
  return {};
}

// Without a list, it removes the one that the file has inherited from its directory.
bool write_list(int descriptor, const char* attribute, const Permissions* list) {
  if (list == nullptr) {
    return (::fgetxattr(descriptor, attribute, nullptr, 0) < 0 && means_no_list(errno)) ||
           ::fremovexattr(descriptor, attribute) == 0;
  }
  const std::string value = list->attribute();
  return ::fsetxattr(descriptor, attribute, value.data(), value.size(), 0) == 0;
}

void warn_of_list(const std::string& shown, int error) {
  warn(shown, "the access control list could not be kept (" +
                  std::generic_category().message(error) +
                  "), so fewer users have access; set it again with setfacl");
}

Result<void> set_permissions(int descriptor, Permissions wanted, std::uint32_t special_bits,
                             const std::string& shown) {
  if (wanted.mask && !write_list(descriptor, k_access_attribute, &wanted)) {
    warn_of_list(shown, errno);
    wanted = wanted.without_list();
  }
  if (!wanted.mask && !write_list(descriptor, k_access_attribute, nullptr)) {
    warn_of_list(shown, errno);
    wanted = {wanted.owner, 0, 0};  // the group's bits would admit the inherited entries
  }
  struct stat now{};
  if (::fstat(descriptor, &now) != 0) {
    return fail_errno(errno, "stat", shown);
  }
  const mode_t mode = wanted.mode() | special_bits;
  if ((now.st_mode & 07777) != mode && ::fchmod(descriptor, mode) != 0) {
    return fail_errno(errno, "chmod", shown);
  }
  return {};
}

void set_defaults(int directory, const std::optional<Permissions>& defaults,
                  const std::string& shown) {
  if (!write_list(directory, k_default_attribute, defaults ? &*defaults : nullptr)) {
    warn_of_list(shown, errno);
    write_list(directory, k_default_attribute, nullptr);
  }
}

void give_up_group(Access& access, const std::string& shown) {
  const Permissions before = access.permissions;
  access.permissions.change_group(access.group);
  if (!before.mask && access.permissions != before) {
    warn(shown, "the group " + std::to_string(access.group) +
                    " could not be kept, so fewer users have access; run as a member of it");
  }
  if (access.defaults) {
    access.defaults->change_group(access.group);
  }
}

}  // namespace

std::optional<Access> access_of(const Directory& home, const std::string& path) {
  const auto descriptor = descriptor_of(home);
  struct stat info{};
  if (!descriptor || ::fstatat(*descriptor, path.c_str(), &info, 0) != 0) {
    return std::nullopt;
  }
  Access access{info.st_uid, info.st_gid, Permissions::of_mode(info.st_mode),
                info.st_mode & k_special_mode_bits};
  const std::string full = path_to(home, *descriptor, path, info);
  std::optional<Permissions> list;
  access.lacks_list =
      !read_list(full, k_access_attribute, list) ||
      (S_ISDIR(info.st_mode) && !read_list(full, k_default_attribute, access.defaults));
  if (access.lacks_list) {
    access.permissions = {access.permissions.owner, 0, 0};
  } else if (list) {
    access.permissions = *list;
  }
  return access;
}

Result<bool> give_access(int descriptor, Access access, const std::string& shown,
                         RootOwner root_owner) {
  (void)!::fchown(descriptor, static_cast<uid_t>(-1), access.group);
  struct stat now{};
  if (::fstat(descriptor, &now) != 0) {
    return fail_errno(errno, "stat", shown);
  }
  if (access.lacks_list) {
    warn(shown, "the access control list is not known, so fewer users may have access");
  }
  if (now.st_gid != access.group) {
    give_up_group(access, shown);
  }
  const bool is_directory = S_ISDIR(now.st_mode);
  const std::uint32_t special_bits = is_directory ? access.special_bits & (S_ISGID | S_ISVTX) : 0;
  if (is_directory) {
    set_defaults(descriptor, access.defaults, shown);
  }
  Permissions& wanted = access.permissions;
  const auto permitted = set_permissions(descriptor, wanted, special_bits, shown);
  const bool has_owner = now.st_uid == access.user ||
                         (access.user == 0 && root_owner == RootOwner::optional) ||
                         ::fchown(descriptor, access.user, static_cast<gid_t>(-1)) == 0;
  VARVE_TRY(permitted);
  if (!has_owner && wanted.mask) {
    wanted.unmask(wanted.owner);
    wanted.users[access.user] = wanted.owner;
    VARVE_TRY(set_permissions(descriptor, wanted, special_bits, shown));
  }
  return has_owner;
}

}  // namespace varve::io
