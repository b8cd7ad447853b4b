// SPDX-License-Identifier: MIT OR Apache-2.0
// Matches the descriptors in a file to those of a program, by name. The outcome depends on the
// types alone, so a change that is accepted for one file is accepted for all of its type.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "kladde/document/types/type_shape.hpp"
#include "varve/kladde_defaults.hpp"

namespace varve::kladde::detail {

// How values of one stored type become values of one declared type.
struct TypePair {
  static constexpr std::size_t k_new = SIZE_MAX;
  struct Part {
    std::size_t position = 0;
    std::size_t pair = 0;
  };

  // Both are indices into with_variant_structs().
  std::uint32_t stored = 0;
  std::uint32_t declared = 0;
  ValueKind kind = ValueKind::number;
  // record: for each declared field, the position of the stored one, or k_new.
  // choice: for each stored variant, the position of the declared one.
  // vector, map, box, now_optional, now_boxed: one part, for the element, the slot or the value.
  std::vector<Part> parts = {};
  Layout stored_layout = Layout::slotted;  // of a container
  Layout declared_layout = Layout::slotted;
  // The shortest way from the root: the pair that has this one as a part, and the step from there.
  std::size_t parent = 0;
  std::string step = {};
};

struct TypeMatch {
  std::vector<TypePair> pairs;  // the first is that of the roots
  // The stored descriptors, in which all that the root does not reach are blanked.
  TypeTable stored;
  std::string first_change;      // a sentence; empty if no difference was found
  bool discards_values = false;  // the program has removed a field

  // As a JSON Pointer, in which `*` stands for any element or key.
  std::string path_of(std::size_t pair) const;
};

// Both tables must break no rule. Fails with the reason "schema-mismatch", a path and a remedy if a
// value could be dropped or reinterpreted.
Result<TypeMatch> match_types(const TypeTable& stored, const TypeTable& declared,
                              std::span<const FieldChange> changes = {});

// Two alternatives of one name may change places without changing the fingerprint. For two tables
// with one fingerprint, this returns whether the recorded names show such a change.
bool has_moved_namesakes(const TypeTable& stored, const TypeTable& declared);

}  // namespace varve::kladde::detail
