// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading the members of a JSON line for `append`, and the errors for a line that is refused.
#pragma once

#include <simdjson.h>

#include <cmath>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/format.hpp"
#include "base/time_text.hpp"
#include "base/whole_number.hpp"
#include "varve/result.hpp"

namespace varve::model {

inline std::unexpected<Error> bad_line(std::string message) {
  return fail(ErrorCode::invalid_argument, "line", std::move(message));
}

// A key or name in quotes for a message, truncated so that hostile input cannot fill it.
inline std::string quoted_key(std::string_view key) {
  return '"' + std::string(key.substr(0, 32)) + '"';
}

// The end of a refusal: "; accepted keys: a, b".
template <class Names>
std::string accepted(std::string_view what, const Names& names) {
  return base::format("; accepted {}: {}", what, base::join(names, ", "));
}

// An integer that fits, given as a number (7 or 7.0) or as a string (`--int64 string`).
template <class Integer>
std::optional<Integer> line_integer(simdjson::dom::element value) {
  std::string_view text;
  if (value.get(text) == simdjson::SUCCESS) {
    return base::whole_number<Integer>(text);
  }
  // Not is_double(), which is true for integers too.
  if (value.type() == simdjson::dom::element_type::DOUBLE) {
    // From 2^53 on, the parser may have rounded what was written.
    const double real = value.get_double().value_unsafe();
    const auto whole = static_cast<std::int64_t>(std::abs(real) < 0x1p53 ? real : 0.5);
    const bool fits = static_cast<double>(whole) == real && std::in_range<Integer>(whole);
    return fits ? std::optional(static_cast<Integer>(whole)) : std::nullopt;
  }
  std::conditional_t<std::is_signed_v<Integer>, std::int64_t, std::uint64_t> number = 0;
  if (value.get(number) != simdjson::SUCCESS || !std::in_range<Integer>(number)) {
    return std::nullopt;
  }
  return static_cast<Integer>(number);
}

// A calendar time in a record, in microseconds. A time of day needs an offset: a guess would be
// stored for good.
inline std::optional<std::int64_t> line_time_us(std::string_view text) {
  const auto time = base::parse_calendar_time(text);
  return time && !time->lacks_zone ? std::optional(time->microseconds) : std::nullopt;
}

}  // namespace varve::model
