// SPDX-License-Identifier: MIT OR Apache-2.0
// A block that a later release has written. Readers refuse it (section 4), but it is not damaged.
#pragma once

#include "jss/codec/block.hpp"

namespace varve::jss {

inline constexpr const char* k_newer_block_text =
    "the block is intact, but a row has a kind that a later release has added";

// Takes the `fault` that decoding `frame` has left in `block`. True if the frame's content checksum
// matches, and kinds above k_max_kind are the body's only fault. `block.columns` then views the
// rows, whose bounds may be used, but whose kinds must not index a table.
bool is_newer_block(const Fault& fault, base::ByteSpan frame, Block& block);

}  // namespace varve::jss
