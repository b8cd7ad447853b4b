// SPDX-License-Identifier: MIT OR Apache-2.0
// The one reader of the JSON files next to an archive's segments. A value that is absent, or has
// another type than the caller expects, reads as nullopt or as empty.
//
// Earlier releases ignore a note's checksum, and drop it when they rewrite the note, so a note
// without one is valid too.
#pragma once

#include <simdjson.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_parsed.hpp"
#include "base/note_text.hpp"

namespace varve::jss {

using base::checksum_of_note;
using base::NoteChecksum;
using base::with_checksum;

// It must not outlive its NoteJson.
class NoteValue {
 public:
  using Element = simdjson::simdjson_result<simdjson::dom::element>;
  explicit NoteValue(Element element) : element_(std::move(element)) {}

  NoteValue operator[](std::string_view key) const { return NoteValue(element_[key]); }
  bool is_null() const { return element_.is_null(); }
  bool is_array() const { return element_.is_array(); }

  // T is bool, std::int64_t, std::uint64_t or std::string_view.
  template <class T>
  std::optional<T> as() const {
    T value{};
    return element_.get(value) == simdjson::SUCCESS ? std::optional(value) : std::nullopt;
  }
  std::optional<std::uint64_t> number() const { return as<std::uint64_t>(); }
  std::string text() const { return std::string(as<std::string_view>().value_or("")); }
  std::vector<NoteValue> items() const {
    std::vector<NoteValue> found;
    if (const auto array = as<simdjson::dom::array>()) {
      for (simdjson::dom::element one : *array) {
        // NOLINTNEXTLINE(performance-move-const-arg): the constructor takes only an rvalue
        found.emplace_back(Element(std::move(one)));
      }
    }
    return found;
  }

 private:
  Element element_;
};

class NoteJson {
 public:
  // The object in `text`. Nullopt if it is not one. With a `schema` it is a note, which must have
  // that member "schema", and no wrong checksum. The result is valid until the next call.
  std::optional<NoteValue> parse(std::string_view text, std::string_view schema = {}) {
    const NoteValue::Element root = parser_.parse(text.data(), text.size());
    const NoteValue note(root);
    const bool is_understood =
        base::parsed(root.error()) == simdjson::SUCCESS && root.is_object() &&
        (schema.empty() ||
         (note["schema"].text() == schema && checksum_of_note(text) != NoteChecksum::mismatch));
    return is_understood ? std::optional(note) : std::nullopt;
  }

 private:
  simdjson::dom::parser parser_;
};

// Whether a note of any schema, or a line of a list, is not an object or has a wrong checksum.
inline bool is_damaged_note(std::string_view text) {
  return checksum_of_note(text) == NoteChecksum::mismatch || !NoteJson().parse(text);
}

}  // namespace varve::jss
