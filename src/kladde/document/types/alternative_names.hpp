// SPDX-License-Identifier: MIT OR Apache-2.0
// The C++ names of a variant's alternatives. Descriptors name an alternative without its namespace,
// so they cannot distinguish users::Deleted from orders::Deleted. A descriptor table therefore has
// one mark (versions.hpp) for each variant that holds a type of the program:
//
//   varve:alternatives,7,,shop users Deleted,shop orders Deleted
//
// That is the variant's index, and the words of each alternative. Release 0.6 carries marks that
// begin with "varve." into a table of other types, so these begin differently.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "varve/kladde_types.hpp"

namespace varve::kladde::detail {

// The namespaces and names of the program's types in an alternative, each once, in order. Those of
// the language and its library are left out, because compilers spell them differently.
using NameWords = std::vector<std::string>;
// By the index of the variant, with one element per alternative.
using AlternativeNames = std::map<std::uint32_t, std::vector<NameWords>>;

// `spellings` are from spelling_of(). The table is unchanged if none of them has a word.
void add_alternative_names(TypeTable& table, std::uint32_t variant,
                           std::span<const char* const> spellings);
bool is_names_mark(const Type& type);
// Ignores marks that do not fit the table.
AlternativeNames alternative_names_in(const TypeTable& table);

}  // namespace varve::kladde::detail
