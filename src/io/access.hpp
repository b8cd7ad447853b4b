// SPDX-License-Identifier: MIT OR Apache-2.0
// Owners and permissions as values, and what they let this process do. Only the operating system's
// files have them; for others nothing is read or set.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "io/permissions.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

inline constexpr std::uint32_t k_special_mode_bits = 07000;  // setuid, setgid and sticky

struct Access {
  std::uint32_t user = 0;
  std::uint32_t group = 0;
  Permissions permissions = {};
  std::uint32_t special_bits = 0;
  std::optional<Permissions> defaults = {};  // a directory's default list
  bool lacks_list = false;  // it may have had one, so `permissions` grant less to be safe

  bool has_list() const { return permissions.mask || defaults; }
};

// Of the entry `path` below `home`, or of `home` itself for ".". Links are followed.
std::optional<Access> access_of(const Directory& home, const std::string& path);

// A number that stays with the entry `name` when it is renamed or written to, and that a copy does
// not get: the time of its creation in microseconds, or the inode of a file that is not the
// system's. 0 if the file system does not record it, or if there is no such entry.
Result<std::uint64_t> birth_of(const Directory& home, const std::string& name);

// Whether a file that should be root's is given to root, who can read it anyway.
enum class RootOwner : std::uint8_t { optional, required };

// Gives `access` to a new file or directory as far as the process may, and returns whether it then
// has that owner. It keeps no list that it has inherited. Where the group or a list cannot be set,
// it grants less, and warns with the path `shown`. A list gets entries for the owner and the group
// that could not be set.
Result<bool> give_access(int descriptor, Access access, const std::string& shown,
                         RootOwner root_owner);

// Who applies an Access; for any other process, the file stays as it is.
enum class SetBy : std::uint8_t { root, root_or_owner };

// As give_access(), but a file system without modes is no error.
bool set_access(File& file, const Access& access, const std::string& shown,
                SetBy who = SetBy::root);
bool set_access(Directory& directory, const Access& access, const std::string& shown,
                SetBy who = SetBy::root);

bool is_writable(const Directory& directory);
// Whether the process can rename `directory` within `parent`: it is neither a mount point nor in
// a lower layer of an overlay, and `parent` is writable.
bool can_rename(const Directory& parent, const Directory& directory);

// `path`, unless it ends in a symbolic link or a dot: then the absolute path that it leads to.
std::string resolve_last_component(FileSystem& files, const std::string& path);
// The same, but it also follows a link to something that no longer exists.
std::string resolve_link(FileSystem& files, const std::string& path);

}  // namespace varve::io
