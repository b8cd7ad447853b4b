// SPDX-License-Identifier: MIT OR Apache-2.0
// Prefixes of the keys of OnDeletion that report something other than a plain deletion.
#pragma once

#include <string_view>

namespace varve::model {

// Before the URI of an account whose records end here, except those that are renewed later.
inline constexpr std::string_view k_reset_key = "reset ";
// Before the URI of a record that has a version here.
inline constexpr std::string_view k_renewed_key = "renewed ";
// Before the URI of an account that is hidden from here on, or is not. A request whose option
// k_statuses_option is set gets only these two, and any other request neither.
inline constexpr std::string_view k_hidden_key = "hidden ";
inline constexpr std::string_view k_shown_key = "shown ";
inline constexpr const char* k_statuses_option = "statuses";

}  // namespace varve::model
