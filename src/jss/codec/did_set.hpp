// SPDX-License-Identifier: MIT OR Apache-2.0
// A set of DIDs by their hashes: which are distinct, in a block or in a whole segment. Two DIDs are
// taken for one if 96 bits of their XXH3-128 agree. 16 bytes a slot, at most half of them used.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>
#include <vector>

#include "jss/codec/bloom.hpp"

namespace varve::jss {

class DidSet {
 public:
  // True if the key was not there. That cannot be predicted, so nothing here branches on it.
  bool insert(const BloomKey& key) {
    if ((count_ + 1) * 2 > slots_.size()) [[unlikely]] {
      reserve(count_ + 1);
    }
    Slot& slot = find(key);
    const bool is_new = slot.round != round_;
    slot = {key.high, key.folded, round_};
    count_ += std::uint64_t{is_new};
    return is_new;
  }
  // Makes space for `count` keys, which then take bytes_for(count).
  [[gnu::noinline]] void reserve(std::uint64_t count) {
    if (bytes_for(count) <= memory_bytes()) {
      return;
    }
    for (const Slot& slot : std::exchange(slots_, Slots(bytes_for(count) / sizeof(Slot)))) {
      if (slot.round == round_) {
        find({slot.high, slot.folded}) = slot;
      }
    }
  }
  static std::uint64_t bytes_for(std::uint64_t count) {
    return std::bit_ceil(std::max<std::uint64_t>(2 * count, 1024)) * sizeof(Slot);
  }
  // Asks the processor for the memory that insert(key) will look at first. Unless it is inlined
  // early, g++ takes this for a function without effect and drops its calls.
  [[gnu::always_inline]] void prefetch(const BloomKey& key) const {
    if (!slots_.empty()) {
      __builtin_prefetch(&slots_[key.high & (slots_.size() - 1)]);
    }
  }
  std::uint64_t size() const { return count_; }
  std::uint64_t memory_bytes() const { return slots_.size() * sizeof(Slot); }
  // Forgets all keys, in constant time.
  void clear() {
    count_ = 0;
    if (++round_ == 0) {
      slots_.assign(slots_.size(), Slot{});
      round_ = 1;
    }
  }

 private:
  struct Slot {
    std::uint64_t high = 0;
    std::uint32_t folded = 0;
    std::uint32_t round = 0;  // used if it is the set's
  };
  using Slots = std::vector<Slot>;

  // Its only branch is taken for a slot of another key.
  Slot& find(const BloomKey& key) {
    for (std::size_t at = key.high;; ++at) {
      Slot& slot = slots_[at & (slots_.size() - 1)];
      const std::uint64_t if_used = -std::uint64_t{slot.round == round_};
      if ((((slot.high ^ key.high) | (slot.folded ^ key.folded)) & if_used) == 0) {
        return slot;
      }
    }
  }

  Slots slots_;
  std::uint64_t count_ = 0;
  std::uint32_t round_ = 1;
};

}  // namespace varve::jss
