// SPDX-License-Identifier: MIT OR Apache-2.0
// A second name for a file, where the file system has hard links.
#pragma once

#include <cerrno>
#include <string_view>

#include "io/ability.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

// What a Directory also implements if it can make them.
class HardLinks {
 public:
  virtual ~HardLinks() = default;
  // EEXIST if the name is taken. The name is durable once `to_directory` is synced.
  virtual Result<void> link(std::string_view from, Directory& to_directory,
                            std::string_view to) = 0;
};

inline Result<void> hard_link(Directory& from_directory, std::string_view from,
                              Directory& to_directory, std::string_view to) {
  auto* const links = ability<HardLinks>(from_directory);
  if (links == nullptr) {
    return fail_errno(ENOTSUP, "link", from_directory.path());
  }
  return links->link(from, to_directory, to);
}

}  // namespace varve::io
