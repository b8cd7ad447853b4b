// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets two files use the same blocks. Both calls return false where the file system cannot, and
// for files that are not the operating system's; the caller then copies.
#pragma once

#include <string>

#include "varve/file_system.hpp"

namespace varve::io {

// Gives the empty file `to` the content of `from`. A later write to either does not affect the
// other.
bool clone_file(const File& from, File& to);
// Gives the file `name` in `from` a second name.
bool link_file(const Directory& from, const std::string& name, Directory& to,
               const std::string& to_name);

}  // namespace varve::io
