// SPDX-License-Identifier: MIT OR Apache-2.0
// Pairs the alternatives of a variant that share one name in the descriptors.
//
// 1. Where the file has recorded their C++ names (alternative_names.hpp), these decide.
// 2. Alternatives that have the same C++ names too, such as two vectors of numbers, differ only in
//    their layouts, so each takes the one of its own layout.
// 3. Otherwise a layout shows little, since any struct may have gained a field. The alternatives
//    keep their order if none has changed, and else each must have only one that it can be.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "kladde/document/types/alternative_names.hpp"

namespace varve::kladde::detail {

// The positions of one name among the stored and the declared fields or variants.
struct Namesakes {
  std::vector<std::size_t> stored;
  std::vector<std::size_t> declared;
};
// For each stored field or variant, the position of the declared one.
using Counterparts = std::vector<std::optional<std::size_t>>;

// Does nothing unless both sides have the name equally often.
void pair_in_order(const Namesakes& group, Counterparts& found);

enum class Fit : std::uint8_t { none, converted, same };

// What is known about the alternatives of two variants, by position.
struct AlternativeFacts {
  std::vector<NameWords> stored_names;  // each is empty if the file has not recorded it
  std::vector<NameWords> declared_names;
  std::function<Fit(std::size_t stored, std::size_t declared)> fit;
};

// In doubt, it leaves an alternative without a counterpart. A pair need not fit.
void pair_alternatives(const Namesakes& group, const AlternativeFacts& facts, Counterparts& found);

}  // namespace varve::kladde::detail
