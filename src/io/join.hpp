// SPDX-License-Identifier: MIT OR Apache-2.0
// The path of an entry of a directory, for the real and the simulated file system alike.
#pragma once

#include <string>
#include <string_view>

namespace varve::io {

inline std::string join(const std::string& directory, std::string_view name) {
  std::string out = directory;
  if (!out.ends_with('/')) {
    out += '/';
  }
  out += name;
  return out;
}

}  // namespace varve::io
