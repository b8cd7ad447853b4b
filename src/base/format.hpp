// SPDX-License-Identifier: MIT OR Apache-2.0
// Text formatting with the syntax of std::format. A direct call of std::format puts the standard
// library's formatter into each object, which costs 80 KB and two seconds of compilation. These
// functions share one copy.
#pragma once

#include <format>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <type_traits>

namespace varve::base {

// The fewest digits that parse as `value` again, with an exponent only below 1e-4 and from 1e16.
std::string decimal(double value);

// A double for which `{}` gives decimal(). std::format would print 100000.0 as 1e+05.
struct FormattedDouble {
  FormattedDouble(double number) : value(number) {}
  double value;
};

template <class T>
  requires(!std::is_same_v<T, float> && !std::is_same_v<T, long double>)
using Formatted = std::conditional_t<std::is_same_v<T, double>, FormattedDouble, T>;

// Throws std::format_error if the pattern does not suit the arguments.
std::string vformat(std::string_view pattern, std::format_args arguments);

// For a pattern that the program chooses at run time. It must never come from a user or a file.
template <class... Arguments>
std::string format_runtime(std::string_view pattern, const Arguments&... arguments) {
  return base::vformat(
      pattern, std::make_format_args(static_cast<const Formatted<Arguments>&>(arguments)...));
}

template <class... Arguments>
std::string format(std::format_string<const Arguments&...> pattern, const Arguments&... arguments) {
  return base::format_runtime(pattern.get(), arguments...);
}

// The items, which are text or integers, with `separator` between them.
template <std::ranges::input_range Items>
std::string join(Items&& items, std::string_view separator) {
  std::string text;
  std::string_view before;
  for (const auto& item : std::forward<Items>(items)) {
    text += before;
    before = separator;
    if constexpr (std::is_integral_v<std::remove_cvref_t<decltype(item)>>) {
      text += std::to_string(item);
    } else {
      text += item;
    }
  }
  return text;
}

}  // namespace varve::base

template <>
class std::formatter<varve::base::FormattedDouble> {
 public:
  std::format_parse_context::iterator parse(std::format_parse_context& context);
  std::format_context::iterator format(varve::base::FormattedDouble number,
                                       std::format_context& context) const;

 private:
  std::optional<std::formatter<double>> specified_;  // absent for `{}`
};
