// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>

#include "varve/file_system.hpp"

namespace varve::io {

// Where in [offset, end] a search for anything but zeros goes on. Never behind the file's present
// end: what was cut off meanwhile is no hole, and the next read is to notice it.
inline Result<std::uint64_t> skip_hole(const File& file, std::uint64_t offset, std::uint64_t end) {
  constexpr std::uint64_t k_one_read_bytes = 256 * 1024;  // not worth the question
  if (end - offset <= k_one_read_bytes) {
    return offset;
  }
  VARVE_ASSIGN(const auto data, file.next_data(offset));
  if (data) {
    return std::min(*data, end);
  }
  VARVE_ASSIGN(const FileIdentity now, file.identity());
  return std::clamp(now.size_bytes, offset, end);
}

}  // namespace varve::io
