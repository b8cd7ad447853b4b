// SPDX-License-Identifier: MIT OR Apache-2.0
// Sizes as people type them.
#pragma once

#include <cstdint>
#include <limits>

#include "base/whole_number.hpp"

namespace varve::base {

// The bytes of "4096", "64K" or "1GiB", in powers of 1024; nullopt for other text or an overflow.
inline std::optional<std::uint64_t> size_from_text(std::string_view text) {
  for (const std::string_view ending : {"iB", "B"}) {
    if (text.ends_with(ending)) {
      text.remove_suffix(ending.size());
      break;
    }
  }
  unsigned shift = 0;
  if (!text.empty()) {
    const std::size_t unit = std::string_view("KkMmGgTt").find(text.back());
    if (unit != std::string_view::npos) {
      shift = static_cast<unsigned>(unit / 2 + 1) * 10;
      text.remove_suffix(1);
    }
  }
  const auto value = whole_number<std::uint64_t>(text);
  if (!value || *value > (std::numeric_limits<std::uint64_t>::max() >> shift)) {
    return std::nullopt;
  }
  return *value << shift;
}

}  // namespace varve::base
