// SPDX-License-Identifier: MIT OR Apache-2.0
// Prefixes of the keys of OnDeletion that report something other than a plain deletion.
#pragma once

#include <string_view>

namespace varve::model {

// Before the URI of an account whose records end here, except those that are renewed later.
inline constexpr std::string_view k_reset_key = "reset ";
// Before the URI of a record that has a version here.
inline constexpr std::string_view k_renewed_key = "renewed ";

}  // namespace varve::model
