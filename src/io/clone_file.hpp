// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets two files use the same blocks until one of them is written to.
#pragma once

#include "varve/file_system.hpp"

namespace varve::io {

// Gives the empty file `to` the content of `from`. Returns false where the file system cannot.
bool clone_file(const File& from, File& to);

}  // namespace varve::io
