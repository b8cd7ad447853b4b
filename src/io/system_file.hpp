// SPDX-License-Identifier: MIT OR Apache-2.0
// What files and directories of the operating system can do beyond io::File and io::Directory: lend
// their descriptors to calls that only the system has (sendfile, owners of files).
#pragma once

#include <optional>

#include "io/ability.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

class SystemFile : public File {
 public:
  // Stays the file's, which must outlive its use.
  virtual int descriptor() const = 0;
  // The same for taking a lock, which no forked child will then share.
  virtual int descriptor_to_lock() const = 0;
};

class SystemDirectory : public Directory {
 public:
  virtual int descriptor() const = 0;
};

// The descriptor of a file or directory of the system's; nothing for any other.
inline std::optional<int> descriptor_of(const File& file) {
  const auto* known = ability<SystemFile>(file);
  return known != nullptr ? std::optional(known->descriptor()) : std::nullopt;
}
inline std::optional<int> descriptor_to_lock(const File& file) {
  const auto* known = ability<SystemFile>(file);
  return known != nullptr ? std::optional(known->descriptor_to_lock()) : std::nullopt;
}
inline std::optional<int> descriptor_of(const Directory& directory) {
  const auto* known = ability<SystemDirectory>(directory);
  return known != nullptr ? std::optional(known->descriptor()) : std::nullopt;
}

}  // namespace varve::io
