// SPDX-License-Identifier: MIT OR Apache-2.0
// What a lexicon's reader needs of JSON beyond that of the notes.
#pragma once

#include <simdjson.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jss/read/note_json.hpp"

namespace varve::jss {

// The text of an object or array, without white space; empty for another value.
inline std::string json_of(const NoteValue& value) {
  if (const auto object = value.as<simdjson::dom::object>()) {
    return simdjson::minify(*object);
  }
  const auto array = value.as<simdjson::dom::array>();
  return array ? simdjson::minify(*array) : std::string();
}

using JsonMembers = std::vector<std::pair<std::string_view, NoteValue>>;

// In the order of the text. Nullopt unless the value is an object.
inline std::optional<JsonMembers> members_of(const NoteValue& value) {
  const auto object = value.as<simdjson::dom::object>();
  if (!object) {
    return std::nullopt;
  }
  JsonMembers members;
  for (const auto [key, member] : *object) {
    members.emplace_back(key, NoteValue(NoteValue::Element(simdjson::dom::element(member))));
  }
  return members;
}

}  // namespace varve::jss
