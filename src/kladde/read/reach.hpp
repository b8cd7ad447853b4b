// SPDX-License-Identifier: MIT OR Apache-2.0
// What the root reaches by its type descriptors: the leak check of section 16.
#pragma once

#include <vector>

#include "kladde/read/contents.hpp"
#include "kladde/read/reader.hpp"

namespace varve::kladde {

// Whether the header names the types of its value, as that of a document does.
inline bool is_typed(const Header& header) {
  return header.schema_table != 0 && header.root_fingerprint != Fingerprint{};
}

// Warnings for a root allocation and a schema table that the header names and that do not exist.
std::vector<Finding> dangling_roots(const World& world, const State& state);

// Compares the live allocations with those that the root value reaches and the header names, and
// reports errors for what Document::open refuses, and notes for allocations that nothing reaches, a
// malformed schema table and a fingerprint that is not the table's. Says nothing where the store
// names no types.
Result<void> check_reach(CheckedPages& pages, const World& world, const State& state,
                         std::uint64_t max_memory_bytes, FindingSink& findings);

}  // namespace varve::kladde
