// SPDX-License-Identifier: MIT OR Apache-2.0
// The in-memory index of one map: the file stores its slots without hashing.
#pragma once

#include <bit>
#include <cstdint>
#include <functional>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

#include "kladde/state/large_vector.hpp"

namespace varve::kladde {

// Open addressing with linear probing, at most half full. Keys stay in the slots. A cell is 0, or
// has its slot's number plus 1 in the bits of the mask and a part of the key's hash in the others.
// The index does not grow: its owner builds a new one when a slot does not fit.
class SlotIndex {
 public:
  explicit SlotIndex(std::size_t slots)
      : cells_(std::bit_ceil(2 * slots + 8)),
        mask_(static_cast<std::uint32_t>(cells_.size() - 1)) {}

  std::size_t size() const { return size_; }
  bool fits(std::uint32_t slot) const { return slot <= mask_ / 2; }

  // The slot with this hash for which has_key(slot) is true.
  template <class HasKey>
  std::optional<std::uint32_t> find(std::uint64_t hash, HasKey has_key) const {
    for (std::uint32_t at = home(hash); cells_[at] != 0; at = (at + 1) & mask_) {
      if ((cells_[at] & ~mask_) == tag(hash) && has_key(slot_at(at))) {
        return slot_at(at);
      }
    }
    return std::nullopt;
  }

  void prefetch(std::uint64_t hash) const { __builtin_prefetch(&cells_[home(hash)]); }

  void insert(std::uint64_t hash, std::uint32_t slot) {
    std::uint32_t at = home(hash);
    while (cells_[at] != 0) {
      at = (at + 1) & mask_;
    }
    cells_[at] = tag(hash) | (slot + 1);
    ++size_;
  }

  // The slot must be in the index; it becomes dead. hash_of(slot) is the hash of a live slot's key.
  template <class HashOf>
  void erase(std::uint32_t slot, HashOf hash_of) {
    std::uint32_t gap = home(hash_of(slot));
    while (slot_at(gap) != slot) {
      gap = (gap + 1) & mask_;
    }
    // Moves back every following cell that the gap would cut off from its home.
    for (std::uint32_t at = (gap + 1) & mask_; cells_[at] != 0; at = (at + 1) & mask_) {
      if (((at - home(hash_of(slot_at(at)))) & mask_) >= ((at - gap) & mask_)) {
        cells_[std::exchange(gap, at)] = cells_[at];
      }
    }
    cells_[gap] = 0;
    --size_;
    add_dead(slot);
  }

  void add_dead(std::uint32_t slot) { dead_.push(slot); }
  // The lowest dead slot.
  std::optional<std::uint32_t> take_dead() {
    if (dead_.empty()) {
      return std::nullopt;
    }
    const std::uint32_t slot = dead_.top();
    dead_.pop();
    return slot;
  }

 private:
  std::uint32_t home(std::uint64_t hash) const { return static_cast<std::uint32_t>(hash) & mask_; }
  std::uint32_t tag(std::uint64_t hash) const {
    return static_cast<std::uint32_t>(hash >> 32) & ~mask_;
  }
  std::uint32_t slot_at(std::uint32_t at) const { return (cells_[at] & mask_) - 1; }

  LargeVector<std::uint32_t> cells_;
  std::uint32_t mask_;
  std::size_t size_ = 0;
  std::priority_queue<std::uint32_t, std::vector<std::uint32_t>, std::greater<>> dead_;
};

}  // namespace varve::kladde
