// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/highest_by_key.hpp"

#include <algorithm>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"

namespace varve::base {

namespace {

constexpr std::size_t k_key_size_offset = 8;
constexpr std::size_t k_key_offset = 12;
constexpr std::size_t k_key_chunk_bytes = std::size_t{64} << 10;
constexpr std::size_t k_min_key_slots = 64;

std::string_view key_of_entry(const char* entry) {
  return {entry + k_key_offset, u32le(entry + k_key_size_offset)};
}

std::uint8_t tag_of_hash(std::uint64_t hash) { return static_cast<std::uint8_t>(hash >> 56 | 1); }

}  // namespace

std::size_t HighestByKey::slot_of(std::string_view key, std::uint64_t hash) const {
  const std::size_t mask = tags_.size() - 1;
  std::size_t slot = hash & mask;
  while (tags_[slot] != 0 &&
         (tags_[slot] != tag_of_hash(hash) || key_of_entry(entries_[slot]) != key)) {
    slot = (slot + 1) & mask;
  }
  return slot;
}

void HighestByKey::grow() {
  std::vector<char*> other(std::max(k_min_key_slots, 2 * tags_.size()));
  tags_ = std::vector<std::uint8_t>(other.size());
  entries_.swap(other);
  for (char* const entry : other) {
    if (entry != nullptr) {
      const std::uint64_t hash = xxh3_64(as_bytes(key_of_entry(entry)));
      const std::size_t slot = slot_of(key_of_entry(entry), hash);
      tags_[slot] = tag_of_hash(hash);
      entries_[slot] = entry;
    }
  }
}

void HighestByKey::raise(std::string_view key, std::uint64_t number) {
  if (3 * size_ >= 2 * tags_.size()) {
    grow();
  }
  const std::uint64_t hash = xxh3_64(as_bytes(key));
  const std::size_t slot = slot_of(key, hash);
  char*& entry = entries_[slot];
  if (entry == nullptr) {
    const std::size_t bytes = k_key_offset + key.size();
    if (chunks_.empty() || chunks_.back().capacity() - chunks_.back().size() < bytes) {
      chunks_.emplace_back().reserve(std::max(k_key_chunk_bytes, bytes));
    }
    std::vector<char>& chunk = chunks_.back();
    chunk.resize(chunk.size() + bytes);  // within its capacity, so no entry moves
    entry = &chunk[chunk.size() - bytes];
    store_le(entry + k_key_size_offset, static_cast<std::uint32_t>(key.size()));
    copy_bytes(entry + k_key_offset, key.data(), key.size());
    tags_[slot] = tag_of_hash(hash);
    entry_bytes_ += bytes;
    ++size_;
  }
  store_le(entry, std::max(u64le(entry), number));
}

std::uint64_t HighestByKey::find(std::string_view key) const {
  if (empty()) {
    return 0;
  }
  const std::size_t slot = slot_of(key, xxh3_64(as_bytes(key)));
  return tags_[slot] == 0 ? 0 : u64le(entries_[slot]);
}

void HighestByKey::for_each(
    const std::function<void(std::string_view, std::uint64_t)>& visit) const {
  for (const char* const entry : entries_) {
    if (entry != nullptr) {
      visit(key_of_entry(entry), u64le(entry));
    }
  }
}

}  // namespace varve::base
