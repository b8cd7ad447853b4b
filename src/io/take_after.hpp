// SPDX-License-Identifier: MIT OR Apache-2.0
// Who may use the new files of a store. A store often belongs to a service, and root or another
// user of its group compacts it or appends to it: what they make must not lock the service out. So
// a new member takes owner, group, mode and access control lists after the one that it replaces or
// continues, as far as the process may give them. Only the operating system's files have such
// things; for others nothing is done.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::io {

// What others will do with the new file once its maker has closed it.
enum class MadeFor : std::uint8_t {
  reading,  // also to be replaced by another file
  writing,  // then `like` may have been made read-only since it was full
};

// Gives `made` the access of the file `like` in `home`, as give_access() does; where there is none,
// owner and group of `home`. EACCES if the owner of `like` could not read `made` then. A file made
// for writing can always be written by its owner, and by a group that may write to `home`.
Result<void> take_after(File& made, const Directory& home, std::string_view like, MadeFor use);
// `like` is the path of a directory, from `home`.
Result<void> take_after(Directory& made, const Directory& home, const std::string& like = ".");

// What a new file `name` takes after: the one that it replaces in `home`, or else `other`.
std::string_view replaced_or(const Directory& home, std::string_view name, std::string_view other);

}  // namespace varve::io
