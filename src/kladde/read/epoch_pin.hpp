// SPDX-License-Identifier: MIT OR Apache-2.0
// The signals (io/range_lock.hpp) by which a reader keeps the pages of its epoch from being reused.
#pragma once

#include <cstdint>

namespace varve::kladde {

inline constexpr std::uint64_t k_writer_signal = 0;     // held by a writer that respects pins
inline constexpr std::uint64_t k_refresh_signal = 1;    // held by a reader that follows the journal
inline constexpr std::uint64_t k_first_pin_signal = 2;  // of epoch 0

}  // namespace varve::kladde
