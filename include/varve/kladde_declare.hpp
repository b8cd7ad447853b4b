// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes types storable in a kladde document without changing them: another library's, for example.
// The namespace `detail` is not a stable interface.
#pragma once

#include <concepts>
#include <cstddef>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "varve/cxx23.hpp"
#include "varve/kladde_changes.hpp"

// Makes a struct with public members storable, as VARVE_KLADDE_CHECKED_STRUCT inside it would.
// Write it after the struct, in its namespace or outside any:
//
//   VARVE_KLADDE_DECLARE(glm::vec3, x, y, z)
//
// It does not compile if the compiler can tell that a member is not listed. A type whose name has a
// comma needs an alias.
#define VARVE_KLADDE_DECLARE(Name, ...)                                                      \
  [[maybe_unused]] constexpr auto kladde_declaration(::varve::kladde::detail::About<Name>) { \
    return std::tuple(                                                                       \
        ::varve::kladde::detail::without_namespaces(#Name), std::string_view(#__VA_ARGS__),  \
        []([[maybe_unused]] auto& kladde_all) {                                              \
          return std::tie(__VA_OPT__(VARVE_SCAN_256(VARVE_KLADDE_MEMBERS(__VA_ARGS__))));    \
        });                                                                                  \
  }

// VARVE_KLADDE_RENAMED and VARVE_KLADDE_REMOVED for such a struct. Write them after its
// declaration, with the struct as the first argument.
#define VARVE_KLADDE_DECLARE_RENAMED(Name, ...)                                                 \
  [[maybe_unused]] constexpr const char* kladde_declared_renaming(                              \
      ::varve::kladde::detail::About<Name>,                                                     \
      ::varve::kladde::detail::FieldTag<::varve::kladde::detail::hash_of_last(#__VA_ARGS__)>) { \
    static_assert(::varve::kladde::detail::is_renaming(                                         \
                      #__VA_ARGS__, ::varve::kladde::detail::field_names_of<Name>()),           \
                  "VARVE_KLADDE_DECLARE_RENAMED takes the struct, names that it no longer "     \
                  "lists, and then the current name");                                          \
    return #__VA_ARGS__;                                                                        \
  }
#define VARVE_KLADDE_DECLARE_REMOVED(Name, ...)                                            \
  [[maybe_unused]] constexpr const char* kladde_declared_removal(                          \
      ::varve::kladde::detail::About<Name>) {                                              \
    static_assert(::varve::kladde::detail::count_shared(                                   \
                      #__VA_ARGS__, ::varve::kladde::detail::field_names_of<Name>()) == 0, \
                  "VARVE_KLADDE_DECLARE_REMOVED takes the struct, and names that it no "   \
                  "longer lists");                                                         \
    return #__VA_ARGS__;                                                                   \
  }

// A macro cannot call itself, so each scan writes two members and defers the call for the rest.
// clang-format off
#define VARVE_KLADDE_MEMBERS(first, ...) \
  kladde_all.first __VA_OPT__(, VARVE_KLADDE_MEMBERS_2(__VA_ARGS__))
#define VARVE_KLADDE_MEMBERS_2(first, ...) \
  kladde_all.first __VA_OPT__(, VARVE_KLADDE_LATER_MEMBERS VARVE_KLADDE_PARENTHESES (__VA_ARGS__))
#define VARVE_KLADDE_LATER_MEMBERS() VARVE_KLADDE_MEMBERS
#define VARVE_KLADDE_PARENTHESES ()
#define VARVE_SCAN_256(...) \
  VARVE_SCAN_64(VARVE_SCAN_64(VARVE_SCAN_64(VARVE_SCAN_64(__VA_ARGS__))))
#define VARVE_SCAN_64(...) \
  VARVE_SCAN_16(VARVE_SCAN_16(VARVE_SCAN_16(VARVE_SCAN_16(__VA_ARGS__))))
#define VARVE_SCAN_16(...) \
  VARVE_SCAN_4(VARVE_SCAN_4(VARVE_SCAN_4(VARVE_SCAN_4(__VA_ARGS__))))
#define VARVE_SCAN_4(...) \
  VARVE_SCAN_1(VARVE_SCAN_1(VARVE_SCAN_1(VARVE_SCAN_1(__VA_ARGS__))))
#define VARVE_SCAN_1(...) __VA_ARGS__
// clang-format on

// Lets argument-dependent lookup find a declaration that is written outside any namespace.
struct VarveKladdeGlobalScope {};

namespace varve::kladde {

// Specialise this to store a T as another type. Write it outside any namespace, before the first
// document that has a T:
//
//   template <>
//   struct varve::kladde::StoredAs<Colour> {
//     static std::uint32_t store(const Colour& colour) { return colour.rgba(); }
//     static Colour load(std::uint32_t rgba) { return Colour(rgba); }
//   };
//
// The file has only the type that store() returns. T needs a default constructor and an
// assignment. A save calls store() for every T, perhaps several times. load() may return a
// Result<T> instead, whose error get() passes on with the value's path. It may meet the zero or
// empty value that a repair leaves.
template <class T>
struct StoredAs;

}  // namespace varve::kladde

namespace varve::kladde::detail {

template <class T>
struct About : ::VarveKladdeGlobalScope {};

// "vec3" for "glm::vec3", and "Box<a::B>" for "a::Box<a::B>".
constexpr std::string_view without_namespaces(std::string_view name) {
  const std::size_t colon = name.substr(0, name.find('<')).rfind(':');
  return name.substr(colon == std::string_view::npos ? 0 : colon + 1);
}

template <class T>
concept Converted = requires(const T& value) { StoredAs<T>::store(value); };
template <Converted T>
using StoredType = std::remove_cvref_t<decltype(StoredAs<T>::store(std::declval<const T&>()))>;

template <class T>
concept DeclaredOutside = requires { kladde_declaration(About<T>()); };
// The declaration of kladde_reflection.hpp has a fourth element, unlike that of the macro.
template <class T>
concept DeclaredByReflection =
    DeclaredOutside<T> && std::tuple_size_v<decltype(kladde_declaration(About<T>()))> == 4;
template <class T>
concept Struct = (requires { T::kladde_field_names; } || DeclaredOutside<T>) && !Converted<T>;

template <class T>
constexpr std::string_view struct_name_of() {
  if constexpr (DeclaredOutside<T>) {
    return std::get<0>(kladde_declaration(About<T>()));
  } else {
    return T::kladde_name;
  }
}

// Separated by commas.
template <class T>
constexpr std::string_view field_names_of() {
  if constexpr (DeclaredOutside<T>) {
    return std::get<1>(kladde_declaration(About<T>()));
  } else {
    return T::kladde_field_names;
  }
}

// A tuple of references to the stored members.
template <class T>
auto fields_of(T& value) {
  if constexpr (DeclaredOutside<std::remove_const_t<T>>) {
    return std::get<2>(kladde_declaration(About<std::remove_const_t<T>>()))(value);
  } else {
    return value.kladde_fields();
  }
}
template <class T>
using FieldsOf = decltype(detail::fields_of(std::declval<T&>()));

}  // namespace varve::kladde::detail
