// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/types/type_shape.hpp"

#include <array>

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "kladde/payload/type_rules.hpp"

namespace varve::kladde::detail {

namespace {

struct NumberRange {
  std::string_view name;
  unsigned digits;  // binary, without the sign; 0 if it is not a number
  bool is_signed;
  bool is_float;
};
// In the order of Primitive. The names are part of the fingerprints of variants.
constexpr std::array<NumberRange, 12> k_number_ranges{{{"u8", 8, false, false},
                                                       {"u16", 16, false, false},
                                                       {"u32", 32, false, false},
                                                       {"u64", 64, false, false},
                                                       {"i8", 7, true, false},
                                                       {"i16", 15, true, false},
                                                       {"i32", 31, true, false},
                                                       {"i64", 63, true, false},
                                                       {"f32", 24, true, true},
                                                       {"f64", 53, true, true},
                                                       {"bool", 0, false, false},
                                                       {"char", 0, false, false}}};

constexpr std::string_view k_char_mark = "varve:char,";

const NumberRange& range_of(Primitive primitive) {
  return k_number_ranges[static_cast<std::size_t>(primitive)];
}

// Follows one reference of a type of this kind.
std::optional<std::uint32_t> referenced_by(const TypeTable& table,
                                           std::optional<std::uint32_t> index, TypeKind kind,
                                           std::size_t reference = 0) {
  if (!index || table[*index].kind != kind) {
    return std::nullopt;
  }
  return table[*index].references[reference];
}

TypeShape container_shape(const TypeTable& table, std::uint32_t index) {
  const bool small = table[index].kind == TypeKind::small;
  const auto target =
      referenced_by(table, small ? table[index].references[1] : index, TypeKind::pointer);
  const auto packed = referenced_by(table, target, TypeKind::packed);
  const auto element = referenced_by(table, packed ? packed : target, TypeKind::sequence);
  if (target && !small && !packed && !element) {
    return {ValueKind::box, Layout::slotted, *target};
  }
  if (!element || (small && (!packed || referenced_by(table, table[index].references[0],
                                                      TypeKind::sequence) != element))) {
    return {};
  }
  const Layout layout = small ? Layout::small : packed ? Layout::packed : Layout::slotted;
  if (const Type& type = table[*element];
      type.kind == TypeKind::primitive && type.primitive == Primitive::character) {
    return packed ? TypeShape{ValueKind::text, layout, *element} : TypeShape();
  }
  const bool is_map = !packed && is_map_slot(table, *element);
  return {is_map ? ValueKind::map : ValueKind::vector, layout, *element};
}

}  // namespace

TypeTable with_variant_structs(TypeTable table) {
  for (std::size_t type = table.size(); type-- > 0;) {
    for (std::size_t variant = 0; variant < table[type].variants.size(); ++variant) {
      Type fields;
      fields.kind = TypeKind::structure;
      fields.fields = table[type].variants[variant].fields;
      table[type].references.push_back(static_cast<std::uint32_t>(table.size()));
      table.push_back(std::move(fields));
    }
  }
  return table;
}

std::string_view primitive_name(Primitive primitive) { return range_of(primitive).name; }

bool is_number(Primitive primitive) { return range_of(primitive).digits != 0; }

bool is_float(Primitive primitive) { return range_of(primitive).is_float; }

bool widens(Primitive from, Primitive to) {
  const NumberRange& narrow = range_of(from);
  const NumberRange& wide = range_of(to);
  return from == to ||
         (narrow.digits != 0 && narrow.digits <= wide.digits &&
          (wide.is_signed || !narrow.is_signed) && (wide.is_float || !narrow.is_float));
}

TypeShape shape_in(const TypeTable& table, std::uint32_t index) {
  switch (table[index].kind) {
    case TypeKind::primitive:
      return {ValueKind::number};
    case TypeKind::structure:
      return {ValueKind::record};
    case TypeKind::enumeration:
      return {ValueKind::choice};
    default:
      return container_shape(table, index);
  }
}

std::string char_mark_of(std::uint32_t index) { return base::format("{}{}", k_char_mark, index); }

bool is_char_mark(const Type& type) { return type.name.starts_with(k_char_mark); }

std::vector<std::string_view> char_marks_in(const TypeTable& table) {
  std::vector<std::string_view> marks;
  for (const Type& type : table) {
    if (is_char_mark(type)) {
      marks.emplace_back(type.name);
    }
  }
  return marks;
}

std::optional<std::size_t> fixed_length_of(const TypeTable& table, std::uint32_t index) {
  constexpr std::string_view k_field_prefix = "bytes_";
  const Type& type = table[index];
  if (type.fields.size() != 1 || !type.name.starts_with("FixedBytes<") ||
      !type.fields.front().name.starts_with(k_field_prefix)) {
    return std::nullopt;
  }
  const TypeShape bytes = shape_in(table, type.fields.front().type);
  if (bytes.kind != ValueKind::vector || bytes.layout != Layout::slotted ||
      table[bytes.element].kind != TypeKind::primitive ||
      table[bytes.element].primitive != Primitive::u8) {
    return std::nullopt;
  }
  return base::whole_number<std::uint32_t>(
      std::string_view(type.fields.front().name).substr(k_field_prefix.size()));
}

bool is_optional(const Type& type) {
  return type.variants.size() == 2 && type.variants[0].name == "None" &&
         type.variants[0].fields.empty() && type.variants[1].name == "Some" &&
         type.variants[1].fields.size() == 1 && type.variants[1].fields[0].name == "0";
}

bool is_positional(const Type& type) {
  return type.fields.empty() ? type.name == "Tuple" || type.name == "Array"
                             : type.fields.front().name == "0";
}

bool is_time(const Type& type) {
  return type.fields.size() == 1 && (type.name == "Time" || type.name == "Duration");
}

std::string in_words(const TypeTable& table, std::uint32_t index) {
  const Type& type = table[index];
  const auto kind = shape_in(table, index).kind;
  if (!kind) {
    return "a type that no document declares";
  }
  switch (*kind) {
    case ValueKind::number:
      return std::string(primitive_name(type.primitive));
    case ValueKind::record:
      if (is_positional(type)) {
        return base::format("{} of length {}", type.name == "Array" ? "an array" : "a tuple",
                            type.fields.size());
      }
      if (fixed_length_of(table, index)) {
        return type.name;
      }
      return is_time(type) ? "a time in " + type.fields.front().name : "the struct " + type.name;
    case ValueKind::choice:
      if (is_optional(type)) {
        return "an optional";
      }
      return type.name == "Variant" ? "a variant" : "the enum " + type.name;
    case ValueKind::text:
      return "a string";
    case ValueKind::box:
      return "a pointer";
    default:
      if (type.library == k_path_note) {
        return "a path";
      }
      return *kind == ValueKind::map ? "a map or set" : "a vector";
  }
}

}  // namespace varve::kladde::detail
