// SPDX-License-Identifier: MIT OR Apache-2.0
// Encodes a root value of the allocation design as one value of the span revision (section 17.6).
#pragma once

#include <cstdint>

#include "base/bytes.hpp"
#include "kladde/payload/resolved_value.hpp"

namespace varve::kladde {

// The value has the type that to_span_schema() gives. digest_value() must have accepted the same
// allocations without a finding, which also bounds the recursion. Fails with the errors of
// `source`, with ErrorCode::limit beyond `max_bytes`, and with k_unrepresentable for a null pointer
// to a single value and for a map that has a key twice.
Result<base::Bytes> to_span_value(const TypeTable& table, Id root, const AllocationSource& source,
                                  std::uint64_t max_bytes);

}  // namespace varve::kladde
