// SPDX-License-Identifier: MIT OR Apache-2.0
// Marks the origin of a column for a reference inside an object.
#pragma once

namespace varve::model {

// The start of its TableDefinition::FieldOrigin::path. Release 0.9 stores null in such a column,
// but keeps the path.
inline constexpr const char* k_nested_origin = "nested-";

}  // namespace varve::model
