// SPDX-License-Identifier: MIT OR Apache-2.0
// What Varve's own notes share. A note is a JSON object whose last member is "checksum": the
// XXH3-64 of the bytes before its comma, as 16 hexadecimal digits.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/checksum.hpp"
#include "base/format.hpp"

namespace varve::base {

inline constexpr std::string_view k_note_checksum_member = R"(,"checksum":)";

// `members` is an object without its closing brace.
inline std::string end_of_note(std::string_view members) {
  return base::format("{}\"{:016x}\"}}", k_note_checksum_member, xxh3_64(as_bytes(members)));
}

// The text of an object that has members, with the checksum and a line feed.
inline std::string with_checksum(std::string_view object) {
  const std::string_view members = object.substr(0, object.rfind('}'));
  return std::string(members) + end_of_note(members) + '\n';
}

enum class NoteChecksum : std::uint8_t { absent, matches, mismatch };

inline NoteChecksum checksum_of_note(std::string_view text) {
  const std::size_t at = text.rfind(k_note_checksum_member);
  if (at == std::string_view::npos) {
    return NoteChecksum::absent;
  }
  const std::string_view end = text.substr(at, text.find_last_not_of("\r\n") + 1 - at);
  if (std::ranges::count(end, '}') > 1) {
    return NoteChecksum::absent;  // that member belongs to an inner object
  }
  return end == end_of_note(text.substr(0, at)) ? NoteChecksum::matches : NoteChecksum::mismatch;
}

// A later release may write more names. Each of those stands for `otherwise`.
template <class Enum>
Enum value_named(std::span<const std::string_view> names, std::string_view name, Enum otherwise) {
  const auto found = std::ranges::find(names, name);
  return found != names.end() ? static_cast<Enum>(found - names.begin()) : otherwise;
}

}  // namespace varve::base
