// SPDX-License-Identifier: MIT OR Apache-2.0
// How a store of this format is recognised. It is all in headers, because a program without the
// format must recognise such a store too (src/absent).
#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <string_view>

#include "kladde/codec/layout.hpp"
#include "varve/store.hpp"

namespace varve::kladde {

inline constexpr std::string_view k_name_suffix = ".kladde";

inline bool begins_with_magic(const io::File& file, std::uint64_t offset) {
  std::array<std::byte, k_magic.size()> start;
  const auto got = file.read_at(start, offset);
  return got && *got == start.size() && std::as_bytes(std::span(k_magic)).size() == start.size() &&
         std::equal(start.begin(), start.end(), std::as_bytes(std::span(k_magic)).begin());
}

inline Confidence detect_store(io::FileSystem& files, const std::string& path) {
  const auto file = files.open_file(path, io::OpenMode::read);
  if (!file) {
    return Confidence::none;
  }
  if (begins_with_magic(**file, 0) || begins_with_magic(**file, k_page_bytes)) {
    return Confidence::by_content;
  }
  return path.ends_with(k_name_suffix) ? Confidence::by_name : Confidence::none;
}

}  // namespace varve::kladde
