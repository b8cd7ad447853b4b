// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns the clone of an earlier version of a file into its current version, by writing only the
// blocks that differ. The others stay shared with the earlier version, which is never written.
#pragma once

#include <cstdint>

#include "base/bytes.hpp"
#include "varve/file_system.hpp"

namespace varve::model {

// It compares the clone's own bytes, so an earlier version that has rotted passes nothing on.
class PatchedClone {
 public:
  // Larger blocks cost several times more for scattered edits.
  static constexpr std::uint64_t k_block_bytes = 4096;

  // `clone` must outlive the object, and must already have the length of the current version.
  PatchedClone(io::File& clone, std::uint64_t length) : clone_(clone), length_(length) {}

  // Takes all bytes of the current version in order. If the clone cannot be read, it gives up the
  // rest of it, and writes those bytes as a plain copy would. Errors are those of writing.
  Result<void> add(base::ByteSpan bytes);
  bool has_written() const { return has_written_; }

 private:
  // Fills `old_` with the clone's next `count` bytes.
  Result<void> read_next(std::size_t count);

  io::File& clone_;
  std::uint64_t length_;
  std::uint64_t end_ = 0;  // of the bytes that were added
  base::Bytes old_;
  bool is_given_up_ = false;  // the clone is a hole from `end_` on
  bool has_written_ = false;
};

}  // namespace varve::model
