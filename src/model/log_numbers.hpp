// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

namespace varve::model {

// Of a view: as the option `numbers` if the store is a program's own log, whose user knows records
// by their numbers. It has no effect on other stores.
inline constexpr const char* k_numbers_if_bare_option = "numbers-if-bare";

}  // namespace varve::model
