// SPDX-License-Identifier: MIT OR Apache-2.0
// Keys and strings of a JSON document. simdjson copies each one to unescape it; nearly all have no
// escape, and are used here where they lie in the input, which the parser has already validated.
#pragma once

#include <simdjson.h>

#include <bit>
#include <cstdint>
#include <string_view>

#include "base/endian.hpp"

namespace varve::jss {

// Takes `value` if it is a string without escapes. Otherwise it can still be read.
[[gnu::always_inline]] inline bool take_plain_string(simdjson::ondemand::value& value,
                                                     std::string_view& out) {
  const std::string_view token = value.raw_json_token();
  if (!token.starts_with('"') || !token.ends_with('"') || token.contains('\\')) {
    return false;
  }
  out = token.substr(1, token.size() - 2);
  return value.get_raw_json_string().error() == simdjson::SUCCESS;
}

// Takes `value` if it is null. Otherwise it can still be read.
[[gnu::always_inline]] inline bool is_null(simdjson::ondemand::value value) {
  bool null = false;
  return value.is_null().get(null) == simdjson::SUCCESS && null;
}

// False if the member is malformed.
[[gnu::always_inline]] inline bool take_member(
    simdjson::simdjson_result<simdjson::ondemand::field>& member, std::string_view& key,
    simdjson::ondemand::value& value) {
  simdjson::ondemand::raw_json_string raw;
  if (member.key().get(raw) != simdjson::SUCCESS) {
    return false;
  }
  // Finds the first quote or backslash, eight bytes at a time. The input is padded.
  constexpr std::uint64_t k_ones = 0x0101010101010101;
  const auto zero_bytes = [](std::uint64_t word) {
    return (word - k_ones) & ~word & (k_ones << 7);
  };
  const char* end = raw.raw();
  for (std::uint64_t found = 0; found == 0; end += std::countr_zero(found) / 8) {
    const std::uint64_t word = base::u64le(reinterpret_cast<const std::byte*>(end));
    found = zero_bytes(word ^ (k_ones * '"')) | zero_bytes(word ^ (k_ones * '\\'));
  }
  key = {raw.raw(), end};
  return (*end == '"' || member.unescaped_key().get(key) == simdjson::SUCCESS) &&
         member.value().get(value) == simdjson::SUCCESS;
}

}  // namespace varve::jss
