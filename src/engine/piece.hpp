// SPDX-License-Identifier: MIT OR Apache-2.0
// How much of a stretch of any length is read at once, to copy it or to look through it.
#pragma once

#include <cstddef>

namespace varve::model {

inline constexpr std::size_t k_piece_bytes = std::size_t{256} << 10;

}  // namespace varve::model
