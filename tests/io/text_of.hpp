// SPDX-License-Identifier: MIT OR Apache-2.0
// What a simulated file holds, as tests compare it.
#pragma once

#include "base/bytes.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::io {

inline std::string text_of(SimulatedFileSystem& files, const std::string& path) {
  const auto bytes = files.get(path);
  return bytes ? std::string(base::as_text(*bytes)) : "missing";
}

}  // namespace varve::io
