// SPDX-License-Identifier: MIT OR Apache-2.0
// The descriptors of C++ types, with upstream's layouts for containers.
#include <algorithm>

#include "kladde/document/types/alternative_names.hpp"
#include "kladde/document/types/type_shape.hpp"
#include "varve/kladde_codec.hpp"

namespace varve::kladde::detail {

namespace {

Type wrapper_of(TypeKind kind, std::uint32_t inner) {
  Type type;
  type.kind = kind;
  type.references = {inner};
  return type;
}

}  // namespace

std::uint32_t Descriptors::add(Type type) {
  table.push_back(std::move(type));
  return static_cast<std::uint32_t>(table.size() - 1);
}

TypeTable Descriptors::finish() && {
  for (const auto& [variant, alternatives] : spellings) {
    add_alternative_names(table, variant, alternatives);
  }
  for (std::uint32_t index = 0; index < table.size(); ++index) {
    if (table[index].library == k_char_note) {
      add(struct_of(char_mark_of(index), "", {}));
    }
  }
  return std::move(table);
}

Type Descriptors::container_of(std::uint32_t element, Layout layout) {
  const std::uint32_t sequence = add(wrapper_of(TypeKind::sequence, element));
  const std::uint32_t target =
      layout == Layout::slotted ? sequence : add(wrapper_of(TypeKind::packed, sequence));
  Type pointer = wrapper_of(TypeKind::pointer, target);
  if (layout != Layout::small) {
    return pointer;
  }
  Type small = wrapper_of(TypeKind::small, sequence);
  small.references.push_back(add(std::move(pointer)));
  return small;
}

Type Descriptors::struct_of(std::string_view name, std::string_view names,
                            std::span<const std::uint32_t> types) {
  Type type;
  type.kind = TypeKind::structure;
  type.name = name;
  for (const std::uint32_t field : types) {
    type.fields.push_back({std::string(take_name(names)), field});
  }
  return type;
}

Type Descriptors::tuple_of(std::string_view name, std::span<const std::uint32_t> types) {
  Type type = struct_of(name, "", types);
  for (std::size_t i = 0; i < types.size(); ++i) {
    type.fields[i].name = std::to_string(i);
  }
  return type;
}

Type Descriptors::time_of(bool is_point, std::intmax_t numerator, std::intmax_t denominator,
                          std::uint32_t count) {
  // The names are part of the fingerprint, so this list can never change.
  constexpr std::pair<std::string_view, std::string_view> k_units[] = {
      {"1/1000000000", "nanoseconds"},
      {"1/1000000", "microseconds"},
      {"1/1000", "milliseconds"},
      {"1/1", "seconds"},
      {"60/1", "minutes"},
      {"3600/1", "hours"},
      {"86400/1", "days"},
      {"604800/1", "weeks"}};
  const std::string ratio = std::to_string(numerator) + "/" + std::to_string(denominator);
  std::string unit = "ticks_of_" + ratio + "_s";
  for (const auto& [known, name] : k_units) {
    if (known == ratio) {
      unit = name;
    }
  }
  return struct_of(is_point ? "Time" : "Duration", is_point ? "unix_" + unit : unit, {&count, 1});
}

Type Descriptors::fixed_bytes_of(std::size_t length) {
  // The name of the field makes the length a part of the fingerprint.
  const std::uint32_t bytes = add(container_of(index_of<std::uint8_t>(), Layout::slotted));
  const std::string digits = std::to_string(length);
  return struct_of("FixedBytes<" + digits + ">", "bytes_" + digits, {&bytes, 1});
}

Type Descriptors::char_of() {
  Type type;
  type.library = k_char_note;
  return type;
}

Type Descriptors::path_of() {
  Type type = container_of(index_of<std::uint8_t>(), Layout::slotted);
  type.library = k_path_note;
  return type;
}

Type Descriptors::box_of(std::uint32_t target) {
  return option_of(add(wrapper_of(TypeKind::pointer, target)));
}

Type Descriptors::option_of(std::uint32_t value) {
  const std::array variants{struct_of("None", "", {}), struct_of("Some", "0", {&value, 1})};
  return union_of("Option", 1, variants);
}

Type Descriptors::enum_of(std::string_view name, std::size_t width, std::string_view names,
                          std::span<const std::uint64_t> values) {
  Type type = union_of(name, width, {});
  for (const std::uint64_t value : values) {
    type.variants.push_back({value, std::string(take_name(names)), {}});
  }
  std::ranges::sort(type.variants, {}, &TypeVariant::discriminant);
  return type;
}

Type Descriptors::alternative_of(std::string_view kind, std::span<const std::string_view> held,
                                 std::uint32_t type) const {
  std::string name(kind);
  if (const Type& named = table[type]; kind.empty()) {
    name = named.kind == TypeKind::primitive ? primitive_name(named.primitive)
                                             : std::string_view(named.name);
  } else if (!held.empty()) {
    for (std::size_t i = 0; i < held.size(); ++i) {
      name.append(1, i == 0 ? '<' : ',').append(held[i]);
    }
    name.push_back('>');
  }
  return tuple_of(name, {&type, 1});
}

Type Descriptors::union_of(std::string_view name, std::size_t width,
                           std::span<const Type> structs) {
  Type type;
  type.kind = TypeKind::enumeration;
  type.name = name;
  type.width = static_cast<std::uint8_t>(width);
  for (const Type& variant : structs) {
    type.variants.push_back({type.variants.size(), variant.name, variant.fields});
  }
  return type;
}

}  // namespace varve::kladde::detail
