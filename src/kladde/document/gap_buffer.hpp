// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of one allocation, with at most one unused gap where elements were last erased or
// inserted. The next such edit moves only the bytes between itself and the gap, so a pass over a
// vector, and a queue, cost constant time per element. Offsets do not count the gap.
#pragma once

#include "base/bytes.hpp"
#include "kladde/state/large_vector.hpp"

namespace varve::kladde::detail {

// Whether a splice covers complete elements of a vector. The gap never splits an element.
enum class Cut : std::uint8_t { anywhere, between_elements };

class GapBuffer {
 public:
  explicit GapBuffer(std::size_t size) : stored_(size) {}

  std::size_t size() const { return stored_.size() - gap_bytes_; }
  const std::byte* at(std::size_t offset) const { return stored_.data() + position_of(offset); }
  // The bytes from `offset` to the gap or the end.
  base::ByteSpan from(std::size_t offset) const {
    return {at(offset), (offset < gap_offset_ ? gap_offset_ : size()) - offset};
  }
  // Closes a gap that is not at the front, which moves the bytes after it.
  std::span<std::byte> all() {
    if (gap_offset_ != 0) {
      close_gap();
    }
    return std::span(stored_).subspan(gap_bytes_);
  }
  // For a map, which has no gap except during a Patch.
  const LargeVector<std::byte>& slots() const { return stored_; }

  // Returns the bytes that a splice would remove. That splice then cannot throw.
  base::ByteSpan prepare_splice(std::size_t offset, std::size_t removed, std::size_t inserted);
  void splice(std::size_t offset, std::size_t removed, base::ByteSpan inserted, Cut cut);
  // Cannot throw.
  void close_gap();

 private:
  std::size_t position_of(std::size_t offset) const {
    return offset < gap_offset_ ? offset : offset + gap_bytes_;
  }
  void move_gap(std::size_t offset);
  // Moves all stored bytes from one position on to another.
  void move_tail(std::size_t source, std::size_t target);

  LargeVector<std::byte> stored_;
  std::size_t gap_offset_ = 0;
  std::size_t gap_bytes_ = 0;
};

}  // namespace varve::kladde::detail
