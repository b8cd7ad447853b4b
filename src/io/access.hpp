// SPDX-License-Identifier: MIT OR Apache-2.0
// Owners and modes as values, and what they let this process do. Only the operating system's files
// have them; for others nothing is read or set.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "varve/file_system.hpp"

namespace varve::io {

struct Access {
  std::uint32_t user = 0;
  std::uint32_t group = 0;
  std::uint32_t mode = 0;
};

// Of the entry `path` below `home`, or of `home` itself for ".". Links are followed.
std::optional<Access> access_of(const Directory& home, const std::string& path);

// A number that stays with the entry `name` when it is renamed or written to, and that a copy does
// not get: the time of its creation in microseconds, or the inode of a file that is not the
// system's. 0 if the file system does not record it, or if there is no such entry.
Result<std::uint64_t> birth_of(const Directory& home, const std::string& name);

// Applies `access` if the process is root, and returns whether the file then has that owner. A
// group that cannot be set gets the rights of others.
bool set_access(File& file, Access access);
bool set_access(Directory& directory, Access access);

bool is_writable(const Directory& directory);
// Whether the process can rename `directory` within `parent`: it is neither a mount point nor in
// a lower layer of an overlay, and `parent` is writable.
bool can_rename(const Directory& parent, const Directory& directory);

// `path`, unless it ends in a symbolic link or a dot: then the absolute path that it leads to.
std::string resolve_last_component(FileSystem& files, const std::string& path);
// The same, but it also follows a link to something that no longer exists.
std::string resolve_link(FileSystem& files, const std::string& path);

}  // namespace varve::io
