// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading the members of a JSON line for `append`, and the errors for a line that is refused.
#pragma once

#include <simdjson.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>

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

// An integer that fits, given as a number or as a string (`--int64 string`).
template <class Integer>
std::optional<Integer> line_integer(simdjson::dom::element value) {
  std::string_view text;
  if (value.get(text) == simdjson::SUCCESS) {
    return base::whole_number<Integer>(text);
  }
  std::conditional_t<std::is_signed_v<Integer>, std::int64_t, std::uint64_t> number = 0;
  if (value.get(number) != simdjson::SUCCESS || !std::in_range<Integer>(number)) {
    return std::nullopt;
  }
  return static_cast<Integer>(number);
}

}  // namespace varve::model
