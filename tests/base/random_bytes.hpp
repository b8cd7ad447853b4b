// SPDX-License-Identifier: MIT OR Apache-2.0
// Input for the tests of codecs.
#pragma once

#include <random>

#include "base/bytes.hpp"

namespace varve::base {

inline Bytes random_bytes(std::mt19937_64& random, std::size_t count) {
  Bytes out(count);
  for (std::byte& b : out) {
    b = static_cast<std::byte>(random());
  }
  return out;
}

}  // namespace varve::base
