// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "base/compression.hpp"

namespace varve::base {

// Compresses into `out`, which is resized. False unless the result is shorter than the input.
inline bool lz4_encode(ByteSpan input, Bytes& out) {
  if (input.size() < 2) {
    return false;
  }
  out.resize(input.size() - 1);
  const std::size_t n = lz4_encode_to(input, out);
  if (n == 0) {
    return false;
  }
  out.resize(n);
  return true;
}

}  // namespace varve::base
