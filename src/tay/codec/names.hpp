// SPDX-License-Identifier: MIT OR Apache-2.0
// The names of segments (section 3).
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tay/codec/layout.hpp"

namespace varve::tay {

// nullopt unless `digits` is a decimal number above 0.
inline std::optional<std::uint64_t> id_from_digits(std::string_view digits) {
  std::uint64_t id = 0;
  const char* end = digits.data() + digits.size();
  const auto parsed = std::from_chars(digits.data(), end, id);
  if (parsed.ec != std::errc() || parsed.ptr != end || id == 0) {
    return std::nullopt;
  }
  return id;
}

// "00000000000000000007.tay"
inline std::string segment_name(std::uint64_t id) {
  std::string digits = std::to_string(id);
  digits.insert(0, k_segment_digits - digits.size(), '0');
  return digits += k_segment_suffix;
}

// The id of a canonical segment name; nullopt for any other name.
inline std::optional<std::uint64_t> segment_id_of(std::string_view name) {
  if (name.size() != k_segment_digits + k_segment_suffix.size() ||
      !name.ends_with(k_segment_suffix)) {
    return std::nullopt;
  }
  return id_from_digits(name.substr(0, k_segment_digits));
}

}  // namespace varve::tay
