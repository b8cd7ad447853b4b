// SPDX-License-Identifier: MIT OR Apache-2.0
// The sending side of varve/warning.hpp.
#pragma once

#include <string>

namespace varve::io {

// Does nothing if the last warning had the same message and directory, since a store may have
// thousands of files.
void warn(const std::string& path, const std::string& message);

}  // namespace varve::io
