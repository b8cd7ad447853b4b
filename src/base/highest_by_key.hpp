// SPDX-License-Identifier: MIT OR Apache-2.0
// The highest number seen for each of millions of keys. A key takes its own length and about 30
// bytes. Keys are compared in full, so a crafted hash collision changes no answer.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace varve::base {

// The const functions may be called from several threads.
class HighestByKey {
 public:
  HighestByKey() = default;
  HighestByKey(HighestByKey&&) = default;
  HighestByKey& operator=(HighestByKey&&) = default;

  // The key is copied, and must be shorter than 4 GiB.
  void raise(std::string_view key, std::uint64_t number);
  // 0 if the key is absent.
  std::uint64_t find(std::string_view key) const;
  // In no particular order. The views live as long as the table.
  void for_each(const std::function<void(std::string_view, std::uint64_t)>& visit) const;

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  std::size_t memory_bytes() const { return entry_bytes_ + tags_.size() * (1 + sizeof(char*)); }

 private:
  // The slot that has the key, or else the free one where it belongs.
  std::size_t slot_of(std::string_view key, std::uint64_t hash) const;
  void grow();

  // Open addressing. A slot's tag is 0 if it is free, and otherwise has bits of the key's hash. The
  // search for an absent key thus reads only the tags, which fit in the processor's cache.
  std::vector<std::uint8_t> tags_;
  std::vector<char*> entries_;  // | number (8) | key size (4) | key |, in `chunks_`
  std::vector<std::vector<char>> chunks_;
  std::size_t size_ = 0;
  std::size_t entry_bytes_ = 0;
};

}  // namespace varve::base
