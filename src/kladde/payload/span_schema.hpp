// SPDX-License-Identifier: MIT OR Apache-2.0
// Translates a descriptor table of the allocation design into the one that kladde's libraries
// derive from the same declarations (section 17.10). They refuse a file with any other fingerprint,
// so an equivalent table is not enough.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "varve/kladde_types.hpp"

namespace varve::kladde {

// The reason of the ErrorCode::unsupported for a type or value that the span revision cannot store.
inline constexpr const char* k_unrepresentable = "unrepresentable";

// What a sequence descriptor holds.
enum class SequenceKind : std::uint8_t { text, map, elements };
// `is_packed` says how the sequence's elements are stored.
SequenceKind kind_of_sequence(const TypeTable& table, const Type& sequence, bool is_packed);

struct SpanSchema {
  base::Bytes table;                  // encoded
  std::vector<std::string> warnings;  // where the stored types leave a declaration open
};

// `table` must break no rule. Fails for an opaque type, whose bytes may be allocation ids.
Result<SpanSchema> to_span_schema(const TypeTable& table);

}  // namespace varve::kladde
