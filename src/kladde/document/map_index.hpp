// SPDX-License-Identifier: MIT OR Apache-2.0
// The in-memory index of one map: the file stores its slots {live, key, value} without hashing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <queue>
#include <span>
#include <vector>

#include "base/bytes.hpp"
#include "kladde/state/large_vector.hpp"

namespace varve::kladde::detail {

class Images;

struct SlotLayout {
  std::size_t slot_bytes = 0;
  std::size_t key_bytes = 0;  // in the slot
  bool key_is_pointer = false;
  std::uint32_t slot_type = 0;
  std::uint32_t value_type = 0;
  // The offsets of the strings in a key that is a tuple, ascending. The bytes of such a key have,
  // in place of each pointer, the string's length in 32 bits and then the string.
  std::vector<std::size_t> key_strings = {};
};

// Open addressing with linear probing, at most half full. Keys stay in the slots. A cell is 0, or
// has its slot's number plus 1 in the bits of the mask and a part of the key's hash in the others.
// The index does not grow: its owner builds a new one when a slot does not fit.
class MapIndex {
 public:
  // Indexes the live slots. Both references must outlive it.
  MapIndex(const Images& images, const LargeVector<std::byte>& slots, const SlotLayout& layout);

  std::size_t size() const { return size_; }
  bool fits(std::uint32_t slot) const { return slot <= mask_ / 2; }

  std::optional<std::uint32_t> find(base::ByteSpan key) const;
  // Sets values[i] to the bytes of the value of keys[i], or to null. Overlaps the cache misses.
  void find_all(std::span<const base::ByteSpan> keys, const std::byte** values) const;

  // The lowest dead slot, or else the one past the last.
  std::uint32_t free_slot();
  // The slot must have its key, and fit.
  void insert(std::uint32_t slot) noexcept;
  // The slot must still have its key. Changes nothing if it throws.
  void erase(std::uint32_t slot);

 private:
  const std::byte* bytes_in(std::uint32_t slot) const {
    return slots_.data() + slot * layout_.slot_bytes;
  }
  base::ByteSpan key_in(std::uint32_t slot) const;
  // Calls visit(bytes, is_string) for the parts of a key that has key_strings.
  template <class Visit>
  void for_parts_in(std::uint32_t slot, Visit visit) const;
  bool has_key(std::uint32_t slot, base::ByteSpan key) const;
  std::uint64_t hash_of(base::ByteSpan key) const;
  std::uint64_t hash_in(std::uint32_t slot) const;
  template <class Matches>
  std::optional<std::uint32_t> probe(std::uint64_t hash, Matches matches) const;
  std::optional<std::uint32_t> find(std::uint64_t hash, base::ByteSpan key) const;
  void place(std::uint64_t hash, std::uint32_t slot);
  void note_dead(std::uint32_t slot);
  std::uint32_t home(std::uint64_t hash) const { return static_cast<std::uint32_t>(hash) & mask_; }
  std::uint32_t tag(std::uint64_t hash) const {
    return static_cast<std::uint32_t>(hash >> 32) & ~mask_;
  }
  std::uint32_t slot_at(std::uint32_t at) const { return (cells_[at] & mask_) - 1; }

  const Images& images_;
  const LargeVector<std::byte>& slots_;
  SlotLayout layout_;
  LargeVector<std::uint32_t> cells_;
  std::uint32_t mask_;
  std::size_t size_ = 0;
  // Every dead slot, and some that were reused or cut off since, which free_slot() discards.
  std::priority_queue<std::uint32_t, std::vector<std::uint32_t>, std::greater<>> dead_;
  std::vector<bool> in_dead_;  // by slot
};

}  // namespace varve::kladde::detail
