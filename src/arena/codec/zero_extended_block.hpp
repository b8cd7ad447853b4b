// SPDX-License-Identifier: MIT OR Apache-2.0
// An LZ4 block of which only the first bytes are in the file: the rest reads as zeros.
#pragma once

#include <cstdint>

#include "base/bytes.hpp"

namespace varve::arena {

// lz4_block_plausible() for a block of `block_bytes` of which `present` are the first. Costs no
// more than a look at those.
bool zero_extended_block_plausible(base::ByteSpan present, std::uint64_t block_bytes,
                                   std::uint64_t raw_len, std::uint64_t& steps);

}  // namespace varve::arena
