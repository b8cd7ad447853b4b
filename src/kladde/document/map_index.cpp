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

std::uint64_t with_part(std::uint64_t hash, base::ByteSpan part) {
  return hash_of_word(hash + hash_of_key(part));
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

template <class Visit>
void MapIndex::for_parts_in(std::uint32_t slot, Visit visit) const {
  const base::ByteSpan key = key_in(slot);
  std::size_t done = 0;
  for (const std::size_t pointer : layout_.key_strings) {
    visit(key.subspan(done, pointer - done), false);
    visit(images_.bytes(base::u32le(&key[pointer])), true);
    done = pointer + sizeof(Id);
  }
  visit(key.subspan(done), false);
}

bool MapIndex::has_key(std::uint32_t slot, base::ByteSpan key) const {
  std::string_view rest = base::as_text(key);
  if (layout_.key_strings.empty()) {
    return base::as_text(key_in(slot)) == rest;
  }
  bool matches = true;
  const auto take = [&](base::ByteSpan part) {
    matches = matches && rest.starts_with(base::as_text(part));
    rest.remove_prefix(matches ? part.size() : 0);
  };
  for_parts_in(slot, [&](base::ByteSpan part, bool is_string) {
    const auto length = static_cast<std::uint32_t>(part.size());
    take(std::as_bytes(std::span(&length, is_string ? 1 : 0)));
    take(part);
  });
  return matches;
}

std::uint64_t MapIndex::hash_of(base::ByteSpan key) const {
  if (layout_.key_strings.empty()) {
    return hash_of_key(key);
  }
  std::uint64_t hash = 0;
  std::size_t done = 0;  // of the stored key
  for (const std::size_t pointer : layout_.key_strings) {
    const std::size_t before = pointer - done;
    const base::ByteSpan text = key.subspan(before + sizeof(Id), base::u32le(&key[before]));
    hash = with_part(with_part(hash, key.first(before)), text);
    key = key.subspan(before + sizeof(Id) + text.size());
    done = pointer + sizeof(Id);
  }
  return with_part(hash, key);
}

std::uint64_t MapIndex::hash_in(std::uint32_t slot) const {
  if (layout_.key_strings.empty()) {
    return hash_of_key(key_in(slot));
  }
  std::uint64_t hash = 0;
  for_parts_in(slot, [&](base::ByteSpan part, bool) { hash = with_part(hash, part); });
  return hash;
}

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
  return probe(hash, [&](std::uint32_t slot) { return has_key(slot, key); });
}

std::optional<std::uint32_t> MapIndex::find(base::ByteSpan key) const {
  return find(hash_of(key), key);
}

// A pipeline of three stages, each of which prefetches what the next one reads.
void MapIndex::find_all(std::span<const base::ByteSpan> keys, const std::byte** values) const {
  constexpr std::size_t k_lag = k_prefetch_lag / 2;
  std::array<std::uint64_t, 4 * k_lag> hashes{};  // a ring
  const auto hash = [&](std::size_t i) -> std::uint64_t& { return hashes[i % hashes.size()]; };
  for (std::size_t step = 0; step < keys.size() + 2 * k_lag; ++step) {
    if (step < keys.size()) {
      hash(step) = hash_of(keys[step]);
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
  place(layout_.key_strings.empty() ? hash_of_key(key) : hash_in(slot), slot);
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
