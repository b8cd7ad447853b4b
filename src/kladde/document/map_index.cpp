// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/map_index.hpp"

#include <array>
#include <bit>
#include <utility>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "kladde/document/images.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::size_t k_prefetch_lag = 16;  // keys between a prefetch and its use

bool is_word(base::ByteSpan key) {
  return key.size() == sizeof(std::uint32_t) || key.size() == sizeof(std::uint64_t);
}
std::uint64_t word_of(base::ByteSpan key) {
  return key.size() == sizeof(std::uint32_t) ? base::u32le(key.data()) : base::u64le(key.data());
}

// The finalizer of SplitMix64, which saves integer keys a call into the hash library.
std::uint64_t hash_of_word(std::uint64_t x) {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EB;
  return x ^ (x >> 31);
}

std::uint64_t hash_of_key(base::ByteSpan key) {
  return is_word(key) ? hash_of_word(word_of(key)) : base::xxh3_64(key);
}

}  // namespace

MapIndex::MapIndex(const Images& images, const LargeVector<std::byte>& slots,
                   const SlotLayout& layout)
    : images_(images),
      slots_(slots),
      layout_(layout),
      cells_(std::bit_ceil(2 * (slots.size() / layout.slot_bytes) + 8)),
      mask_(static_cast<std::uint32_t>(cells_.size() - 1)),
      in_dead_(cells_.size() / 2) {
  std::array<std::pair<std::uint64_t, std::uint32_t>, 4 * k_prefetch_lag> batch;
  const std::size_t count = slots.size() / layout.slot_bytes;
  for (std::uint32_t slot = 0; slot < count;) {
    std::size_t taken = 0;
    for (; slot < count && taken < batch.size(); ++slot) {
      if (*bytes_in(slot) == std::byte{0}) {
        note_dead(slot);
      } else {
        batch[taken] = {hash_in(slot), slot};
        __builtin_prefetch(&cells_[home(batch[taken++].first)]);
      }
    }
    for (const auto& [hash, live] : std::span(batch).first(taken)) {
      place(hash, live);
    }
  }
}

base::ByteSpan MapIndex::key_in(std::uint32_t slot) const {
  const std::byte* const key = bytes_in(slot) + 1;
  return layout_.key_is_pointer ? images_.bytes(base::u32le(key))
                                : base::ByteSpan(key, layout_.key_bytes);
}

std::uint64_t MapIndex::hash_in(std::uint32_t slot) const { return hash_of_key(key_in(slot)); }

template <class Matches>
std::optional<std::uint32_t> MapIndex::probe(std::uint64_t hash, Matches matches) const {
  for (std::uint32_t at = home(hash); cells_[at] != 0; at = (at + 1) & mask_) {
    if ((cells_[at] & ~mask_) == tag(hash) && matches(slot_at(at))) {
      return slot_at(at);
    }
  }
  return std::nullopt;
}

std::optional<std::uint32_t> MapIndex::find(std::uint64_t hash, base::ByteSpan key) const {
  return probe(
      hash, [&](std::uint32_t slot) { return base::as_text(key_in(slot)) == base::as_text(key); });
}

std::optional<std::uint32_t> MapIndex::find(base::ByteSpan key) const {
  return find(hash_of_key(key), key);
}

// A pipeline of three stages, each of which prefetches what the next one reads.
void MapIndex::find_all(std::span<const base::ByteSpan> keys, const std::byte** values) const {
  constexpr std::size_t k_lag = k_prefetch_lag / 2;
  std::array<std::uint64_t, 4 * k_lag> hashes{};  // a ring
  const auto hash = [&](std::size_t i) -> std::uint64_t& { return hashes[i % hashes.size()]; };
  for (std::size_t step = 0; step < keys.size() + 2 * k_lag; ++step) {
    if (step < keys.size()) {
      hash(step) = hash_of_key(keys[step]);
      __builtin_prefetch(&cells_[home(hash(step))]);
    }
    if (const std::size_t i = step - k_lag; step >= k_lag && i < keys.size()) {
      if (const auto likely = probe(hash(i), [](std::uint32_t) { return true; })) {
        __builtin_prefetch(bytes_in(*likely));
        __builtin_prefetch(bytes_in(*likely) + layout_.slot_bytes - 1);
      }
    }
    if (const std::size_t i = step - 2 * k_lag; step >= 2 * k_lag) {
      const auto slot = find(hash(i), keys[i]);
      values[i] = slot ? bytes_in(*slot) + 1 + layout_.key_bytes : nullptr;
    }
  }
}

void MapIndex::place(std::uint64_t hash, std::uint32_t slot) {
  std::uint32_t at = home(hash);
  while (cells_[at] != 0) {
    at = (at + 1) & mask_;
  }
  cells_[at] = tag(hash) | (slot + 1);
  ++size_;
}

void MapIndex::insert(std::uint32_t slot) noexcept {
  VARVE_ASSERT(fits(slot));
  const base::ByteSpan key = key_in(slot);
  place(hash_of_key(key), slot);
  if (is_word(key)) {
    // Integer keys often ascend, and then this is the cell of an insertion soon to come.
    constexpr std::uint64_t k_keys_ahead = 8;
    __builtin_prefetch(&cells_[home(hash_of_word(word_of(key) + k_keys_ahead))]);
  }
}

void MapIndex::erase(std::uint32_t slot) {
  note_dead(slot);
  std::uint32_t gap = home(hash_in(slot));
  while (slot_at(gap) != slot) {
    VARVE_ASSERT(cells_[gap] != 0);
    gap = (gap + 1) & mask_;
  }
  // Moves back every following cell that the gap would cut off from its home.
  for (std::uint32_t at = (gap + 1) & mask_; cells_[at] != 0; at = (at + 1) & mask_) {
    if (((at - home(hash_in(slot_at(at)))) & mask_) >= ((at - gap) & mask_)) {
      cells_[std::exchange(gap, at)] = cells_[at];
    }
  }
  cells_[gap] = 0;
  --size_;
}

void MapIndex::note_dead(std::uint32_t slot) {
  if (!in_dead_[slot]) {
    dead_.push(slot);
    in_dead_[slot] = true;
  }
}

std::uint32_t MapIndex::free_slot() {
  for (; !dead_.empty(); dead_.pop()) {
    const std::uint32_t slot = dead_.top();
    if (slot * layout_.slot_bytes < slots_.size() && *bytes_in(slot) == std::byte{0}) {
      return slot;
    }
    in_dead_[slot] = false;
  }
  return static_cast<std::uint32_t>(slots_.size() / layout_.slot_bytes);
}

}  // namespace varve::kladde::detail
