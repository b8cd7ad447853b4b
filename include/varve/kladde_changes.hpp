// SPDX-License-Identifier: MIT OR Apache-2.0
// Declares what became of a struct's earlier fields, for Document::open_evolving(). The namespace
// `detail` is not a stable interface.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "varve/cxx23.hpp"

// Gives a field the value that a file has under an earlier name. Write it inside the struct, once
// for each renamed field. The current name comes last, after all earlier ones:
//
//   struct Item {
//     int cost = 0;
//     VARVE_KLADDE_CHECKED_STRUCT(Item, cost)
//     VARVE_KLADDE_RENAMED(price, cost)
//     VARVE_KLADDE_REMOVED(colour, weight)
//   };
#define VARVE_KLADDE_RENAMED(...)                                                               \
  [[maybe_unused]] static constexpr const char* kladde_renamed(                                 \
      ::varve::kladde::detail::FieldTag<::varve::kladde::detail::hash_of_last(#__VA_ARGS__)>) { \
    static_assert(::varve::kladde::detail::is_renaming(#__VA_ARGS__, kladde_field_names),       \
                  "VARVE_KLADDE_RENAMED takes names that the struct no longer lists, and then " \
                  "the current name");                                                          \
    return #__VA_ARGS__;                                                                        \
  }

// Discards the values that a file has for these fields. Write it once inside the struct.
#define VARVE_KLADDE_REMOVED(...)                                                               \
  [[maybe_unused]] static constexpr const char* kladde_removed() {                              \
    static_assert(::varve::kladde::detail::count_shared(#__VA_ARGS__, kladde_field_names) == 0, \
                  "VARVE_KLADDE_REMOVED takes names that the struct no longer lists");          \
    return #__VA_ARGS__;                                                                        \
  }

namespace varve::kladde::detail {

// Removes the first name from a list such as "a, b", and returns it. Empty at the end of the list.
constexpr std::string_view take_name(std::string_view& names) {
  names.remove_prefix(std::min(names.find_first_not_of(", "), names.size()));
  const std::string_view name = names.substr(0, names.find_first_of(", "));
  names.remove_prefix(name.size());
  return name;
}

constexpr std::string_view last_name(std::string_view names) {
  return names.substr(names.find_last_of(", ") + 1);
}

constexpr bool lists_name(std::string_view names, std::string_view wanted) {
  for (std::string_view name = take_name(names); !name.empty(); name = take_name(names)) {
    if (name == wanted) {
      return true;
    }
  }
  return false;
}

constexpr std::size_t count_shared(std::string_view names, std::string_view others) {
  std::size_t count = 0;
  for (std::string_view name = take_name(names); !name.empty(); name = take_name(names)) {
    count += lists_name(others, name) ? 1U : 0U;
  }
  return count;
}

constexpr bool is_renaming(std::string_view names, std::string_view fields) {
  return last_name(names) != names && lists_name(fields, last_name(names)) &&
         count_shared(names, fields) == 1;
}

// Selects a struct's VARVE_KLADDE_RENAMED for one field. It goes by the name, since a derived
// struct may list an inherited field at another position.
template <std::uint64_t NameHash>
struct FieldTag {};

// FNV-1a.
constexpr std::uint64_t hash_of_name(std::string_view name) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char letter : name) {
    hash = (hash ^ static_cast<unsigned char>(letter)) * 0x100000001b3;
  }
  return hash;
}
constexpr std::uint64_t hash_of_last(std::string_view names) {
  return hash_of_name(last_name(names));
}

}  // namespace varve::kladde::detail
