// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/codec/names.hpp"

#include "jss/codec/layout.hpp"

namespace varve::jss {

std::optional<std::string> segment_name(std::uint64_t number) {
  if (number > k_max_segment_number) {
    return std::nullopt;
  }
  std::string digits(k_name_digits, '0');
  for (std::size_t i = k_name_digits; number != 0; number /= k_name_alphabet.size()) {
    digits[--i] = k_name_alphabet[number % k_name_alphabet.size()];
  }
  std::string name(k_name_prefix);
  name += digits;
  name += k_name_suffix;
  return name;
}

bool is_temporary_name(std::string_view name) {
  return name.ends_with(k_temporary_suffix) &&
         segment_number(name.substr(0, name.size() - k_temporary_suffix.size())).has_value();
}

}  // namespace varve::jss
