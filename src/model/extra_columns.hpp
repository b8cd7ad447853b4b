// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string_view>

namespace varve::model {

// The columns on request of release 0.3, which stored identities and existing statements assume.
// New columns must not be added here.
inline constexpr std::string_view k_first_extra_columns = "record mentions images image_alts";

// A log's record numbers: its last column, which is on request, and a filter that also takes
// ranges A..B.
inline constexpr std::string_view k_number_column = "number";

}  // namespace varve::model
