// SPDX-License-Identifier: MIT OR Apache-2.0
// The in-memory index of one map: the file stores its slots without hashing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

namespace varve::kladde {

// Open addressing with linear probing. Keys stay in the slots; a cell has only their hash.
class SlotIndex {
 public:
  std::size_t size() const { return size_; }

  // The slot with this hash for which has_key(slot) is true.
  template <class HasKey>
  std::optional<std::uint32_t> find(std::uint32_t hash, HasKey has_key) const {
    for (std::size_t at = hash & mask(); cells_[at].slot != k_vacant; at = (at + 1) & mask()) {
      if (cells_[at].hash == hash && has_key(cells_[at].slot)) {
        return cells_[at].slot;
      }
    }
    return std::nullopt;
  }

  void insert(std::uint32_t hash, std::uint32_t slot) {
    if (++size_ * 2 > cells_.size()) {
      for (const Cell& cell : std::exchange(cells_, std::vector<Cell>(cells_.size() * 2))) {
        if (cell.slot != k_vacant) {
          place(cell);
        }
      }
    }
    place({hash, slot});
  }

  // The slot must be in the index; it becomes dead.
  void erase(std::uint32_t hash, std::uint32_t slot) {
    std::size_t gap = hash & mask();
    while (cells_[gap].slot != slot) {
      gap = (gap + 1) & mask();
    }
    // Moves back every following cell that the gap would cut off from its home.
    for (std::size_t at = (gap + 1) & mask(); cells_[at].slot != k_vacant; at = (at + 1) & mask()) {
      if (((at - cells_[at].hash) & mask()) >= ((at - gap) & mask())) {
        cells_[std::exchange(gap, at)] = cells_[at];
      }
    }
    cells_[gap] = {};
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
  static constexpr std::uint32_t k_vacant = UINT32_MAX;
  struct Cell {
    std::uint32_t hash = 0;
    std::uint32_t slot = k_vacant;
  };
  std::size_t mask() const { return cells_.size() - 1; }
  void place(const Cell& cell) {
    std::size_t at = cell.hash & mask();
    while (cells_[at].slot != k_vacant) {
      at = (at + 1) & mask();
    }
    cells_[at] = cell;
  }

  std::vector<Cell> cells_ = std::vector<Cell>(8);
  std::size_t size_ = 0;
  std::priority_queue<std::uint32_t, std::vector<std::uint32_t>, std::greater<>> dead_;
};

}  // namespace varve::kladde
