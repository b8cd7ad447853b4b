// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

namespace varve::model {

// Of a document's view: `get` of a path gives an `outline` (kladde/payload/value_outline.hpp)
// instead of the whole value. The option's value is the number of the outline's first entry.
inline constexpr const char* k_outline_option = "outline";

}  // namespace varve::model
