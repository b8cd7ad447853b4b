// SPDX-License-Identifier: MIT OR Apache-2.0
// The versions of the libraries that only some products link. Each is defined beside the code that
// uses the library, and is empty in a program without it (src/absent).
#pragma once

#include <string_view>

namespace varve::base {

std::string_view lz4_version();
std::string_view sqlite_version();

}  // namespace varve::base
