// SPDX-License-Identifier: MIT OR Apache-2.0
// Gives a writer blocks that were compressed elsewhere.
#pragma once

#include "jss/codec/press.hpp"
#include "varve/jss.hpp"

namespace varve::jss {

class WholeBlocks {
 public:
  // The rows of a full block; 0 while the writer has begun one.
  static std::uint32_t block_rows(const Writer& writer);
  // Appends a block whose rows ascend. Returns false and changes nothing if the writer would not
  // have taken the rows as one block.
  static Result<bool> append(Writer& writer, const PressedBlock& block);
};

}  // namespace varve::jss
