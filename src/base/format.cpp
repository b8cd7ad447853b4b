// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/format.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace varve::base {

std::string vformat(std::string_view pattern, std::format_args arguments) {
  return std::vformat(pattern, arguments);
}

std::string decimal(double value) {
  const double magnitude = std::abs(value);
  const bool is_plain = magnitude == 0 || (magnitude >= 1e-4 && magnitude < 1e16);
  std::array<char, 32> text{};  // the longest is -2.2250738585072014e-308
  const auto written =
      std::to_chars(text.data(), text.data() + text.size(), value,
                    is_plain ? std::chars_format::fixed : std::chars_format::scientific);
  return {text.data(), written.ptr};
}

}  // namespace varve::base

std::format_parse_context::iterator std::formatter<varve::base::FormattedDouble>::parse(
    std::format_parse_context& context) {
  if (context.begin() == context.end() || *context.begin() == '}') {
    return context.begin();
  }
  return specified_.emplace().parse(context);
}

std::format_context::iterator std::formatter<varve::base::FormattedDouble>::format(
    varve::base::FormattedDouble number, std::format_context& context) const {
  if (specified_) {
    return specified_->format(number.value, context);
  }
  return std::ranges::copy(varve::base::decimal(number.value), context.out()).out;
}
