// SPDX-License-Identifier: MIT OR Apache-2.0
// Encodes a stored value as the program's type that it was matched to, without a C++ declaration of
// the stored type.
#pragma once

#include "kladde/document/types/type_match.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::detail {

// The conversion reads a heap of `match.stored`, and encodes into one of `declared.table` that has
// no store. Both arguments must outlive it.
Conversion conversion_by_name(const TypeMatch& match, const DeclaredType& declared);

}  // namespace varve::kladde::detail
