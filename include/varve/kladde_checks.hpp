// SPDX-License-Identifier: MIT OR Apache-2.0
// Compile-time errors for types of which a kladde document would lose a part. The namespace
// `detail` is not a stable interface.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <cstdlib>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <utility>

#include "varve/cxx23.hpp"
#include "varve/kladde_declare.hpp"
#include "varve/kladde_reflection.hpp"

// Compilers ignore -Wswitch in system headers, which installed headers usually are. The line marker
// makes the rest of this file an ordinary header, and the pragma allows that under -Wpedantic.
#pragma GCC system_header
# 27 __FILE__

// Accepts one type, comparator or equality that these checks refuse. It does not change the bytes
// that a document stores. Write it outside any namespace:
//
//   VARVE_KLADDE_ALLOW(shop::ShortestFirst)
#define VARVE_KLADDE_ALLOW(...) \
  template <>                   \
  inline constexpr bool varve::kladde::detail::is_allowed<__VA_ARGS__> = true;

// The part of VARVE_KLADDE_ENUM that makes the compiler name a forgotten enumerator. It is a switch
// in a generic lambda, so that only Codec::describe() has it checked. The error's text is the
// compiler's, but it quotes the function's name, which therefore gives the advice.
// clang-format off
#define VARVE_KLADDE_SWITCH(Name, ...)                                                   \
  _Pragma("GCC diagnostic push")                                                         \
  _Pragma("GCC diagnostic error \"-Wswitch\"")                                           \
  _Pragma("GCC diagnostic error \"-Wswitch-enum\"")                                      \
  _Pragma("GCC diagnostic ignored \"-Wswitch-default\"")                                 \
  [[maybe_unused]] constexpr auto                                                        \
  kladde_list_every_enumerator_or_write_VARVE_KLADDE_ALLOW(Name) {                       \
    return [](auto kladde_value) {                                                       \
      using enum Name;                                                                   \
      switch (kladde_value) { VARVE_SCAN_256(VARVE_KLADDE_CASES(__VA_ARGS__)); }         \
    };                                                                                   \
  }                                                                                      \
  _Pragma("GCC diagnostic pop")
// A macro cannot call itself, so each scan writes four labels and defers the call for the rest.
#define VARVE_KLADDE_CASES(first, ...) case first: __VA_OPT__(VARVE_KLADDE_CASES_2(__VA_ARGS__))
#define VARVE_KLADDE_CASES_2(first, ...) case first: __VA_OPT__(VARVE_KLADDE_CASES_3(__VA_ARGS__))
#define VARVE_KLADDE_CASES_3(first, ...) case first: __VA_OPT__(VARVE_KLADDE_CASES_4(__VA_ARGS__))
#define VARVE_KLADDE_CASES_4(first, ...) \
  case first: __VA_OPT__(VARVE_KLADDE_LATER_CASES VARVE_KLADDE_PARENTHESES (__VA_ARGS__))
// After the last scan, the rest of a very long list remains as a call of this, which does nothing.
// NOLINTNEXTLINE(readability-identifier-naming): it must have the macro's name
inline constexpr auto VARVE_KLADDE_LATER_CASES = [] { return [](auto...) {}; };
#define VARVE_KLADDE_LATER_CASES() VARVE_KLADDE_CASES
// clang-format on

namespace varve::kladde::detail {

template <class T>
inline constexpr bool is_allowed = false;

// Initialises one member of the aggregate T. It does not convert to a base class, so that brace
// elision passes it on to the members of the base. Like AnyBase, it is never evaluated.
template <class T>
struct AnyMember {
  template <class M>
    requires(!std::is_base_of_v<M, T>)
  operator M() const {
    std::abort();
  }
};
template <class T>
struct AnyBase {
  template <class B>
    requires std::is_base_of_v<B, T> && (!std::is_empty_v<B>)
  operator B() const {
    std::abort();
  }
};

template <class T, class Indices>
inline constexpr bool takes_initialisers = false;
template <class T, std::size_t... I>
inline constexpr bool takes_initialisers<T, std::index_sequence<I...>> =
    requires { T{(void(I), AnyMember<T>{})...}; };

template <class T>
inline constexpr std::size_t listed_count = std::tuple_size_v<FieldsOf<const T>>;

// Brace elision gives each element of a C array an initialiser of its own.
template <class... F>
constexpr std::size_t count_initialisers(const std::tuple<F&...>*) {
  return ((std::is_array_v<F> ? sizeof(F) / sizeof(std::remove_all_extents_t<F>) : 1) + ... + 0);
}
template <class T>
inline constexpr std::size_t listed_initialisers =
    detail::count_initialisers(std::add_pointer_t<FieldsOf<const T>>());
// More elements of C arrays than this would take too long to count.
inline constexpr std::size_t k_max_counted_elements = 1024;
template <class T>
concept IsCountable =
    std::is_aggregate_v<T> && listed_initialisers<T> <= listed_count<T> + k_max_counted_elements;

// Whether T is an aggregate with at least `More` members beyond the listed number, including those
// of its bases.
template <class T, std::size_t More>
concept HasMembers = IsCountable<T> &&
                     takes_initialisers<T, std::make_index_sequence<listed_initialisers<T> + More>>;

// The cheap conditions come first, because the members of other structs may be incomplete types.
template <class T>
concept InheritsMembers = std::is_aggregate_v<T> && !std::is_standard_layout_v<T> &&
                          requires { T{AnyBase<T>{}}; } && (!IsCountable<T> || HasMembers<T, 0>);

// `bind` has the structured binding of VARVE_KLADDE_CHECKED_STRUCT. That cannot take members from
// two classes, so those are counted instead. Compilers instantiate this function at the end of the
// file, when the members' types are complete.
template <class T, class Bind>
void bind_members([[maybe_unused]] const T& value, [[maybe_unused]] Bind bind) {
  if constexpr (InheritsMembers<T>) {
    static_assert(!HasMembers<T, 1>,
                  "every member must be listed, including those that the struct inherits");
  } else {
    bind(value);
  }
}

// Whether T is larger than its listed members can be in any order, with their padding.
template <class T, class... F>
constexpr bool outgrows(const std::tuple<const F&...>*) {
  constexpr std::size_t k_least = std::min({alignof(T), alignof(F)...});
  constexpr std::size_t k_most_bytes =
      ((sizeof(F) + alignof(F) - k_least) + ... + 0) + (std::is_polymorphic_v<T> ? alignof(T) : 0);
  return sizeof(T) - alignof(T) >= std::max<std::size_t>(k_most_bytes, 1);
}
template <class T>
inline constexpr bool is_template = false;
template <template <class...> class Template, class... A>
inline constexpr bool is_template<Template<A...>> = true;

// Only the members of an aggregate can be counted without an error. Otherwise the size must show
// it.
template <class T>
concept OmitsMember = HasMembers<T, 1> || (!std::is_aggregate_v<T> && is_template<T> &&
                                           outgrows<T>(std::add_pointer_t<FieldsOf<const T>>()));

// Unlike is_template, this also finds a template with values as arguments, and a struct inside one.
template <class T>
constexpr bool is_templated() {
  return std::string_view(__PRETTY_FUNCTION__).contains('<');
}
// Whether VARVE_KLADDE_CHECKED_STRUCT reports an omitted member by itself. Its check does not run
// in a template, nor if it is given another struct's name.
template <class T>
concept ChecksItself =
    !is_templated<T>() &&
    std::same_as<decltype(&T::kladde_every_member_must_be_listed), void (*)(const T&)>;

// The class that declares a member function; of an overloaded one, the overload that is not const.
template <class Owner, class Returned>
Owner* owner_of(Returned (Owner::*)());
template <class... A>
std::map<A...>* standard_map_in(const std::map<A...>*);
template <class... A>
std::unordered_map<A...>* standard_map_in(const std::unordered_map<A...>*);

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Weffc++"
#pragma GCC diagnostic ignored "-Winvalid-offsetof"
#pragma GCC diagnostic ignored "-Wnon-virtual-dtor"

template <class T>
struct FollowedByAByte {
  [[no_unique_address]] T value;
  char kladde_next;
};
template <class Base>
struct ExtendedByAByte : Base {
  char kladde_next;
};

// Whether T has data beside that of its base. sizeof misses a member in the base's tail padding.
template <class T, class Base>
constexpr bool adds_data_to(const Base*) {
  if constexpr (std::is_same_v<T, Base>) {
    return false;
  } else {
    constexpr std::size_t k_vtable_bytes =
        alignof(Base) > sizeof(void*) ? alignof(Base) : sizeof(void*);
    constexpr bool k_adds_vtable = std::is_polymorphic_v<T> && !std::is_polymorphic_v<Base>;
    return offsetof(FollowedByAByte<T>, kladde_next) >
           offsetof(ExtendedByAByte<Base>, kladde_next) + (k_adds_vtable ? k_vtable_bytes : 0);
  }
}
template <class T, class BasePointer>
concept AddsData = adds_data_to<T>(BasePointer());

template <class T, class... Listed>
concept OneOf = (std::same_as<T, Listed> || ...);
template <class Compare, class K>
concept StandardComparison =
    OneOf<Compare, std::less<K>, std::less<>, std::ranges::less, std::greater<K>, std::greater<>,
          std::ranges::greater, std::equal_to<K>, std::equal_to<>, std::ranges::equal_to>;
// Whether two keys are the same to `Compare` only if their bytes are.
template <class Compare, class K>
concept ComparesBytes =
    is_allowed<Compare> || StandardComparison<Compare, K> ||
    (std::same_as<K, std::string> && StandardComparison<Compare, std::string_view>);

// Each error is in a function of its own, so that the compiler names the type to allow.

template <class T>
void undeclared_derived_struct() {
  static_assert(
      false,
      "a kladde document stores only the base class of this struct, and loses its other members. "
      "Declare it with VARVE_KLADDE_CHECKED_STRUCT, list the inherited members too, and open "
      "existing files with open_evolving; or accept the loss with VARVE_KLADDE_ALLOW(type)");
}
template <class T>
void unlisted_member() {
  static_assert(
      false,
      "a kladde document loses a member of this struct that VARVE_KLADDE_CHECKED_STRUCT does not "
      "list. List it, and open existing files with open_evolving; or accept the loss with "
      "VARVE_KLADDE_STRUCT or VARVE_KLADDE_ALLOW(type)");
}
template <class T>
void undeclared_member() {
  static_assert(false,
                "a kladde document loses a member of this struct that VARVE_KLADDE_DECLARE does "
                "not list. List it, and open existing files with open_evolving; or accept the loss "
                "with VARVE_KLADDE_ALLOW(type)");
}
template <class T>
void container_with_members() {
  static_assert(
      false,
      "a kladde document stores only the elements of this container, and loses its other members. "
      "Write a struct that has a standard container as a member; or accept the loss with "
      "VARVE_KLADDE_ALLOW(type)");
}
template <class T>
void own_key_comparison() {
  static_assert(
      false,
      "a kladde document compares keys byte by byte, and ignores this comparator or equality. Use "
      "the standard one and normalise the keys; or, if it has no state and never takes different "
      "keys for equal, write VARVE_KLADDE_ALLOW(type)");
}
template <class T>
void repeated_keys() {
  static_assert(false,
                "a kladde document reaches one value per key, and put() replaces it, in this "
                "multimap. Write a std::map of std::vector; or, if no key repeats, "
                "VARVE_KLADDE_ALLOW(type)");
}

template <class T>
void check_struct() {
  if constexpr (!DeclaredByReflection<T>) {
    check_no_annotations<T>();
  }
  if constexpr (is_allowed<T> || DeclaredByReflection<T>) {
    return;
  } else if constexpr (DeclaredOutside<T>) {
    if constexpr (OmitsMember<T>) {
      undeclared_member<T>();
    }
  } else if constexpr (requires { requires AddsData<T, decltype(owner_of(&T::kladde_fields))>; }) {
    undeclared_derived_struct<T>();
  } else if constexpr (requires {
                         { owner_of(&T::kladde_is_checked) } -> std::same_as<T*>;
                         requires !ChecksItself<T> && OmitsMember<T>;
                       }) {
    unlisted_member<T>();
  }
}

template <class T>
void check_enum() {
  if constexpr (requires { kladde_list_every_enumerator_or_write_VARVE_KLADDE_ALLOW(T{}); }) {
    check_no_annotations<T>();
    if constexpr (!is_allowed<T>) {
      kladde_list_every_enumerator_or_write_VARVE_KLADDE_ALLOW(T{})(T{});
    }
  }
}

// `Base` is the standard container that C is stored as.
template <class C, class Base>
void check_derived_container() {
  if constexpr (!is_allowed<C> && AddsData<C, Base*>) {
    container_with_members<C>();
  }
}

// A hash alone cannot change which keys are equal, so any hash is accepted.
template <class C>
void check_keyed_container() {
  using K = typename C::key_type;
  if constexpr (is_allowed<C>) {
    return;
  } else if constexpr (requires(C& map, const typename C::value_type& entry) {
                         { map.insert(entry) } -> std::same_as<typename C::iterator>;
                       }) {
    repeated_keys<C>();
  } else if constexpr (requires { typename C::key_equal; }) {
    if constexpr (!ComparesBytes<typename C::key_equal, K>) {
      own_key_comparison<typename C::key_equal>();
    }
  } else if constexpr (requires { typename C::key_compare; }) {
    if constexpr (!ComparesBytes<typename C::key_compare, K>) {
      own_key_comparison<typename C::key_compare>();
    }
  } else {
    container_with_members<C>();  // of an unknown kind, which may keep an order or other state
  }
  if constexpr (requires(C* map) { detail::standard_map_in(map); }) {
    check_derived_container<
        C, std::remove_pointer_t<decltype(detail::standard_map_in(std::declval<C*>()))>>();
  }
}

#pragma GCC diagnostic pop

}  // namespace varve::kladde::detail
