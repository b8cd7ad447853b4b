// SPDX-License-Identifier: MIT OR Apache-2.0
// Segment file names (section 16): `seg_`, ten digits of base 36, `.jss`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jss/codec/layout.hpp"

namespace varve::jss {

// The suffix of the file that a rewrite makes beside the original (section 14.3).
inline constexpr std::string_view k_temporary_suffix = ".tmp";
inline constexpr std::string_view k_name_alphabet = "0123456789abcdefghijklmnopqrstuvwxyz";

// The name of segment `number`; nullopt above k_max_segment_number, which has no valid name.
std::optional<std::string> segment_name(std::uint64_t number);
// The number in a valid name; nullopt for every other text.
inline std::optional<std::uint64_t> segment_number(std::string_view name) {
  if (name.size() != k_name_prefix.size() + k_name_digits + k_name_suffix.size() ||
      !name.starts_with(k_name_prefix) || !name.ends_with(k_name_suffix)) {
    return std::nullopt;
  }
  std::uint64_t number = 0;
  for (const char c : name.substr(k_name_prefix.size(), k_name_digits)) {
    const std::size_t digit = k_name_alphabet.find(c);
    if (digit == std::string_view::npos) {
      return std::nullopt;
    }
    number = number * k_name_alphabet.size() + digit;
  }
  return number;
}
// True for the name of a segment followed by k_temporary_suffix.
bool is_temporary_name(std::string_view name);

}  // namespace varve::jss
