// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes plain structs and enums storable in a kladde document without a macro, if the program is
// compiled with GCC's -std=c++26 -freflection. Otherwise this file adds nothing.
//
//   enum class Theme { dark, light };
//   struct [[=kladde::removed("colour")]] Site {
//     [[=kladde::formerly("visits")]] std::map<std::string, std::uint64_t> hits;
//     [[=kladde::name("default")]] Theme default_ = Theme::light;
//     [[=kladde::skip]] Cache* cache = nullptr;
//   };
//
// The functions that the macros define are templates here. A macro defines a plain function, so it
// takes precedence, and so does StoredAs. The namespace `detail` is not a stable interface.
#pragma once

#include "varve/kladde_declare.hpp"

#ifdef __cpp_impl_reflection

#include <array>
#include <meta>
#include <string>
#include <vector>

// clang-format off
namespace varve::kladde {

namespace detail {

struct Annotation {
  enum class Kind : std::uint8_t { skip, name, formerly, removed };
  Kind kind;
  const char* names;  // each follows ", "
};

template <class... Name>
consteval Annotation annotation_with(Annotation::Kind kind, const Name&... names) {
  std::string list;
  (list.append(", ").append(std::string_view(names)), ...);
  return {kind, std::define_static_string(list)};
}

}  // namespace detail

// For a member or an enumerator that is not stored. Such a member has its default value after
// reading.
inline constexpr detail::Annotation skip = detail::annotation_with(detail::Annotation::Kind::skip);
// For a member, an enumerator, a struct or an enum: its name in the file.
consteval detail::Annotation name(std::string_view stored) {
  return detail::annotation_with(detail::Annotation::Kind::name, stored);
}
// For a member: all its earlier names, as in VARVE_KLADDE_RENAMED.
template <class... More>
consteval detail::Annotation formerly(std::string_view earlier, const More&... more) {
  return detail::annotation_with(detail::Annotation::Kind::formerly, earlier, more...);
}
// For a struct: the fields that it no longer has, as in VARVE_KLADDE_REMOVED.
template <class... More>
consteval detail::Annotation removed(std::string_view field, const More&... more) {
  return detail::annotation_with(detail::Annotation::Kind::removed, field, more...);
}

// Specialise this to store a class that has constructors or private members. The file then has the
// names of those members, and reading bypasses the class's invariants.
//
//   template <>
//   inline constexpr bool varve::kladde::all_members<Grid> = true;
template <class T>
inline constexpr bool all_members = false;

}  // namespace varve::kladde

namespace varve::kladde::detail::reflection {

using std::meta::info;
using Kind = Annotation::Kind;

inline constexpr auto k_any_access = std::meta::access_context::unchecked();

// Of all annotations of this kind.
consteval std::string annotated_names(info entity, Kind kind) {
  std::string names;
  for (const info each : annotations_of_with_type(entity, ^^Annotation)) {
    if (const auto annotation = extract<Annotation>(each); annotation.kind == kind) {
      names += annotation.names;
    }
  }
  return names;
}

consteval bool has_annotation(info entity, Kind kind) {
  for (const info each : annotations_of_with_type(entity, ^^Annotation)) {
    if (extract<Annotation>(each).kind == kind) {
      return true;
    }
  }
  return false;
}

consteval std::string own_name(info entity) {
  const bool is_instance = is_type(entity) && has_template_arguments(entity);
  const info named = is_instance ? template_of(entity) : entity;
  return std::string(has_identifier(named) ? identifier_of(named) : "unnamed");
}

consteval std::string stored_name(info entity) {
  const std::string given = annotated_names(entity, Kind::name);
  return given.empty() ? own_name(entity) : given.substr(2);
}

// The types of the standard library and of Varve have their own codecs, or none on purpose.
consteval bool is_of_a_library(info type) {
  info outermost = type;
  while (parent_of(outermost) != ^^::) {
    outermost = parent_of(outermost);
  }
  if (is_namespace(outermost) && has_identifier(outermost) &&
      (identifier_of(outermost) == "std" || identifier_of(outermost) == "varve")) {
    return true;
  }
  if (is_class_type(type)) {
    for (const info base : bases_of(type, k_any_access)) {
      if (is_of_a_library(type_of(base))) {
        return true;
      }
    }
  }
  return false;
}

// Those of the bases come first.
consteval std::vector<info> classes_in(info type) {
  std::vector<info> classes;
  for (const info base : bases_of(type, k_any_access)) {
    classes.append_range(classes_in(dealias(type_of(base))));
  }
  classes.push_back(type);
  return classes;
}

// The members of a struct or the enumerators of an enum, without the skipped ones.
consteval std::vector<info> parts_of(info type) {
  std::vector<info> parts;
  if (is_enum_type(type)) {
    parts = enumerators_of(type);
  } else {
    for (const info owner : classes_in(type)) {
      parts.append_range(nonstatic_data_members_of(owner, k_any_access));
    }
  }
  std::erase_if(parts, [](info part) consteval { return has_annotation(part, Kind::skip); });
  return parts;
}

consteval std::string names_of_parts(info type) {
  std::string names;
  for (const info part : parts_of(type)) {
    names += (names.empty() ? "" : ", ") + stored_name(part);
  }
  return names;
}

consteval std::string removed_names(info type) {
  std::string names;
  for (const info owner : classes_in(type)) {
    names += annotated_names(owner, Kind::removed);
  }
  return names;
}

// As the arguments of VARVE_KLADDE_RENAMED; empty if that field has no earlier name.
consteval std::string renaming_of(info type, std::uint64_t name_hash) {
  for (const info member : parts_of(type)) {
    if (has_annotation(member, Kind::formerly) && hash_of_name(stored_name(member)) == name_hash) {
      return annotated_names(member, Kind::formerly) + ", " + stored_name(member);
    }
  }
  return "";
}

consteval bool allows_private(info type) {
  return extract<bool>(substitute(^^all_members, {type}));
}

// Each of these returns why its argument cannot be stored, or else the empty string.

consteval std::string_view fault_of_name(std::string_view stored) {
  const bool is_valid = !stored.empty() && stored.find_first_of(", ") == std::string_view::npos &&
                        (stored.front() < '0' || stored.front() > '9');
  return is_valid ? "" : "needs one name that has no comma or space, and begins with no digit";
}

consteval std::string_view fault_of_member(info type, info member) {
  const info owner = parent_of(member);
  if (!has_identifier(member)) {
    return "is an anonymous union or struct, which has no single member to store; list the "
           "members with VARVE_KLADDE_DECLARE";
  }
  if (is_bit_field(member)) {
    return "is a bit-field; specialise varve::kladde::StoredAs for the struct";
  }
  if (is_reference_type(type_of(member)) || is_const_type(type_of(member))) {
    return "is a reference or a constant, which cannot be loaded; mark it [[=varve::kladde::skip]]";
  }
  if (!is_public(member) && !allows_private(type) && !allows_private(owner)) {
    return "is not public; specialise varve::kladde::StoredAs, or varve::kladde::all_members";
  }
  if (!is_convertible_type(add_pointer(type), add_pointer(owner))) {
    return "is in a base that is ambiguous or not public; specialise varve::kladde::StoredAs";
  }
  if (has_annotation(member, Kind::removed)) {
    return "has the annotation `removed`, which belongs after the keyword `struct`";
  }
  return "";
}

template <class E>
consteval std::string_view fault_of_enumerator(info enumerator, std::span<const info> earlier) {
  for (const info other : earlier) {
    if (extract<E>(constant_of(other)) == extract<E>(constant_of(enumerator))) {
      return "has the value of another enumerator; mark the alias [[=varve::kladde::skip]]";
    }
  }
  if (has_annotation(enumerator, Kind::formerly)) {
    return "cannot have a former name; keep its stored one with [[=varve::kladde::name(...)]]";
  }
  return "";
}

template <class T>
consteval std::string fault_of() {
  const info type = dealias(^^T);
  const std::string subject = "a kladde document cannot store " + own_name(type);
  const std::vector<info> parts = parts_of(type);
  std::string taken;
  if constexpr (std::is_enum_v<T>) {
    if (parts.empty()) {
      return subject + ": it has no enumerators; specialise varve::kladde::StoredAs, and store an "
                       "integer";
    }
  } else {
    taken = removed_names(type);
  }
  for (std::size_t i = 0; i < parts.size(); ++i) {
    std::string_view fault;
    if constexpr (std::is_enum_v<T>) {
      fault = fault_of_enumerator<T>(parts[i], std::span(parts).first(i));
    } else {
      fault = fault_of_member(type, parts[i]);
    }
    const std::string stored = stored_name(parts[i]);
    const std::string names = annotated_names(parts[i], Kind::formerly) + ", " + stored;
    fault = fault.empty() ? fault_of_name(stored) : fault;
    if (fault.empty() && count_shared(names, taken) != 0) {
      fault = "has a name that another one has or had; give it its own with "
              "[[=varve::kladde::name(...)]]";
    }
    if (!fault.empty()) {
      return subject + ": `" + own_name(parts[i]) + "` " + std::string(fault);
    }
    taken += names;
  }
  return "";
}

// For a type that a macro declares.
consteval std::string ignored_annotation_of(info type) {
  std::vector<info> entities;
  if (is_enum_type(type)) {
    entities = enumerators_of(type);
    entities.push_back(type);
  } else {
    entities = classes_in(type);
    for (const info owner : classes_in(type)) {
      entities.append_range(nonstatic_data_members_of(owner, k_any_access));
    }
  }
  for (const info entity : entities) {
    if (!annotations_of_with_type(entity, ^^Annotation).empty()) {
      return "a kladde document would ignore the annotation of `" + own_name(entity) +
             "`, because a macro declares " + own_name(type) + "; remove the macro, or say the " +
             "same with the macros";
    }
  }
  return "";
}

consteval std::string_view lasting(const std::string& text) {
  return std::define_static_string(text);
}

template <class T>
inline constexpr std::string_view fault = lasting(fault_of<T>());
// Empty after a fault, which is then the only error.
template <class T>
inline constexpr std::span<const info> parts =
    std::define_static_array(fault<T>.empty() ? parts_of(dealias(^^T)) : std::vector<info>());

template <class T>
concept PlainStruct =
    !Converted<T> && std::is_class_v<T> && !requires { T::kladde_field_names; } &&
    !requires { typename T::mapped_type; } && (std::is_aggregate_v<T> || all_members<T>) &&
    !is_of_a_library(dealias(^^T));
template <class T>
concept PlainEnum = !Converted<T> && std::is_enum_v<T> && !is_of_a_library(dealias(^^T));

template <class T>
struct TieMembers {
  template <class Value>
  auto operator()(Value& value) const {
    return tie(value, std::make_index_sequence<parts<T>.size()>());
  }
  template <class Value, std::size_t... I>
  static auto tie([[maybe_unused]] Value& value, std::index_sequence<I...>) {
    return std::tie(value.[:parts<T>[I]:]...);
  }
};

template <class E>
consteval auto values_of() {
  std::array<E, parts<E>.size()> values{};
  for (std::size_t i = 0; i < values.size(); ++i) {
    values[i] = extract<E>(constant_of(parts<E>[i]));
  }
  return values;
}

template <class T>
inline constexpr std::string_view type_name = lasting(stored_name(dealias(^^T)));
template <class T>
inline constexpr std::string_view part_names = lasting(names_of_parts(dealias(^^T)));
template <class T>
inline constexpr std::string_view removal = lasting(removed_names(dealias(^^T)));
template <class T, std::uint64_t NameHash>
inline constexpr std::string_view renaming = lasting(renaming_of(dealias(^^T), NameHash));

}  // namespace varve::kladde::detail::reflection

namespace varve::kladde::detail {

template <class T>
void check_no_annotations() {
  static constexpr std::string_view k_fault =
      reflection::lasting(reflection::ignored_annotation_of(dealias(^^T)));
  static_assert(k_fault.empty(), k_fault);
}

template <reflection::PlainStruct T>
constexpr auto kladde_declaration(About<T>) {
  static_assert(reflection::fault<T>.empty(), reflection::fault<T>);
  return std::tuple(reflection::type_name<T>, reflection::part_names<T>,
                    reflection::TieMembers<T>(), true);
}

template <reflection::PlainEnum E>
constexpr auto kladde_enumerators(E) {
  static_assert(reflection::fault<E>.empty(), reflection::fault<E>);
  return std::tuple(reflection::type_name<E>, reflection::part_names<E>,
                    reflection::values_of<E>());
}

template <reflection::PlainStruct T, std::uint64_t NameHash>
  requires(!reflection::renaming<T, NameHash>.empty())
constexpr const char* kladde_declared_renaming(About<T>, FieldTag<NameHash>) {
  return reflection::renaming<T, NameHash>.data();
}

template <reflection::PlainStruct T>
  requires(!reflection::removal<T>.empty())
constexpr const char* kladde_declared_removal(About<T>) {
  return reflection::removal<T>.data();
}

}  // namespace varve::kladde::detail
// clang-format on

#else

namespace varve::kladde::detail {

template <class T>
void check_no_annotations() {}

}  // namespace varve::kladde::detail

#endif
