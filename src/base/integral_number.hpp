// SPDX-License-Identifier: MIT OR Apache-2.0
// JSON numbers such as 7.0 and 1.5e3, which other programs print for integers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/whole_number.hpp"

namespace varve::base {

// The plain digits of a JSON number whose value is exactly an integer of at most 20 digits:
// "-1.50e2" gives "-150". Nothing for any other text.
inline std::optional<std::string> integral_digits(std::string_view number) {
  const std::string sign = number.starts_with('-') ? "-" : "";
  number.remove_prefix(sign.size());
  std::optional<std::int16_t> exponent = 0;
  if (const std::size_t e = number.find_first_of("eE"); e != std::string_view::npos) {
    const std::string_view power = number.substr(e + 1);
    const bool plus = power.starts_with('+') && !power.starts_with("+-");
    exponent = whole_number<std::int16_t>(power.substr(plus ? 1 : 0));
    number = number.substr(0, e);
  }
  const std::size_t point = std::min(number.find('.'), number.size());
  const std::string_view fraction = number.substr(std::min(point + 1, number.size()));
  std::string digits = std::string(number.substr(0, point)).append(fraction);
  if (!exponent || point == 0 || number.ends_with('.') || (point > 1 && number[0] == '0') ||
      digits.find_first_not_of("0123456789") != std::string::npos) {
    return std::nullopt;
  }
  const std::size_t last = digits.find_last_not_of('0');
  if (last == std::string::npos) {
    return "0";
  }
  const std::int64_t zeros =
      static_cast<std::int64_t>(point) + *exponent - static_cast<std::int64_t>(last + 1);
  digits.erase(last + 1).erase(0, digits.find_first_not_of('0'));
  if (zeros < 0 || digits.size() + static_cast<std::size_t>(zeros) > 20) {
    return std::nullopt;
  }
  return sign + digits.append(static_cast<std::size_t>(zeros), '0');
}

}  // namespace varve::base
