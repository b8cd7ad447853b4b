// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/gap_buffer.hpp"

#include <algorithm>
#include <cstring>

namespace varve::kladde::detail {

void GapBuffer::move_gap(std::size_t offset) {
  std::byte* const data = stored_.data();
  if (gap_bytes_ != 0 && offset < gap_offset_) {
    std::memmove(data + offset + gap_bytes_, data + offset, gap_offset_ - offset);
  } else if (gap_bytes_ != 0) {
    std::memmove(data + gap_offset_, data + gap_offset_ + gap_bytes_, offset - gap_offset_);
  }
  gap_offset_ = offset;
}

void GapBuffer::close_gap() {
  move_tail(gap_offset_ + gap_bytes_, gap_offset_);
  gap_offset_ = gap_bytes_ = 0;
}

void GapBuffer::move_tail(std::size_t source, std::size_t target) {
  const std::size_t length = stored_.size() - source;
  stored_.resize(std::max(source, target) + length);
  if (length != 0 && source != target) {
    std::memmove(&stored_[target], &stored_[source], length);
  }
  stored_.resize(target + length);
}

base::ByteSpan GapBuffer::prepare_splice(std::size_t offset, std::size_t removed,
                                         std::size_t inserted) {
  if (offset < gap_offset_ && gap_offset_ < offset + removed) {
    move_gap(offset);  // a range across the gap consists of complete elements
  }
  if (stored_.size() - removed + inserted > stored_.capacity()) {
    close_gap();
    // Without a quarter to spare, a queue would soon move all its bytes again.
    if (const std::size_t needed = size() - removed + inserted;
        needed + size() / 4 > stored_.capacity()) {
      stored_.reserve(std::max(needed, 2 * size()));
    }
  }
  return {at(offset), removed};
}

void GapBuffer::splice(std::size_t offset, std::size_t removed, base::ByteSpan inserted, Cut cut) {
  const std::size_t length = inserted.size();
  const std::size_t after = size() - offset - removed;
  if (removed != length && cut == Cut::between_elements && after != 0) {
    move_gap(offset);
    gap_bytes_ += removed;
    if (gap_bytes_ < length) {
      const std::size_t wider = std::min(length + after / 2, stored_.capacity() - size());
      move_tail(offset + gap_bytes_, offset + wider);
      gap_bytes_ = wider;
    }
    gap_offset_ += length;
    gap_bytes_ -= length;
  } else if (removed != length) {
    if (gap_offset_ != 0 && offset <= gap_offset_) {
      close_gap();
    }
    move_tail(position_of(offset) + removed, position_of(offset) + length);
  }
  base::copy_bytes(stored_.data() + position_of(offset), inserted.data(), length);
}

}  // namespace varve::kladde::detail
