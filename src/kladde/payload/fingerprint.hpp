// SPDX-License-Identifier: MIT OR Apache-2.0
// The fingerprint walk, which the descriptor tables of all revisions share.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.hpp"
#include "varve/kladde_types.hpp"

namespace varve::kladde {

// The hash input of one descriptor: its bytes, and where the tokens of other types belong in them.
struct HashInput {
  base::Bytes bytes;
  struct Token {
    std::size_t position;  // in `bytes`
    std::uint32_t type;
  };
  std::vector<Token> tokens;
};

// The fingerprint of type 0. There must be at least one input, and every token must name one.
Fingerprint fingerprint_of(const std::vector<HashInput>& inputs);

}  // namespace varve::kladde
