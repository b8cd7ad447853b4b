// SPDX-License-Identifier: MIT OR Apache-2.0
// SHA-256 of many short messages, faster than one call for each.
#pragma once

#include <span>
#include <vector>

#include "base/checksum.hpp"

namespace varve::base {

// The digest of each message. An empty message is skipped and gets zeros.
std::vector<Sha256> sha256_each(std::span<const ByteSpan> messages);

}  // namespace varve::base
