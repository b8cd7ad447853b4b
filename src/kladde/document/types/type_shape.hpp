// SPDX-License-Identifier: MIT OR Apache-2.0
// What stored descriptors mean to a document: the reverse of descriptors.cpp. The tables must break
// no rule.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/kladde_codec.hpp"

namespace varve::kladde::detail {

// Appends one struct per variant of each enum, and lists these as the enum's references.
TypeTable with_variant_structs(TypeTable table);

// "u8", "f64", "bool" and so on.
std::string_view primitive_name(Primitive primitive);
bool is_number(Primitive primitive);
bool is_float(Primitive primitive);
// Whether `to` has every value of `from`.
bool widens(Primitive from, Primitive to);

enum class ValueKind : std::uint8_t {
  number,
  record,
  choice,
  text,
  vector,
  map,
  box,  // a pointer to one value
  // These are no shapes. They are for a value that only the program declares as optional, as the
  // target of a pointer, or as FixedBytes.
  now_optional,
  now_boxed,
  now_fixed_bytes,
};

struct TypeShape {
  std::optional<ValueKind> kind;    // none for descriptors that no C++ type has
  Layout layout = Layout::slotted;  // of a container
  std::uint32_t element = 0;        // of a container or a box
};
TypeShape shape_in(const TypeTable& table, std::uint32_t index);

// The `library` of a path's descriptor in a program. No file has it, because only an opaque type
// stores that member.
inline constexpr std::string_view k_path_note = "path";
// The same for a char. A file has a mark for it instead, which the fingerprint does not cover.
inline constexpr std::string_view k_char_note = "char";
std::string char_mark_of(std::uint32_t index);
bool is_char_mark(const Type& type);
// The names of all those marks.
std::vector<std::string_view> char_marks_in(const TypeTable& table);
// Of a FixedBytes; nullopt for any other type.
std::optional<std::size_t> fixed_length_of(const TypeTable& table, std::uint32_t index);

bool is_optional(const Type& type);
// Whether its fields are known by position: a tuple, a pair or an array.
bool is_positional(const Type& type);
// Its one field names the unit: see Descriptors::time_of().
bool is_time(const Type& type);
// For a message: "i32", "a tuple of length 2", "the struct Shop".
std::string in_words(const TypeTable& table, std::uint32_t index);

}  // namespace varve::kladde::detail
