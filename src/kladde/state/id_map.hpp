// SPDX-License-Identifier: MIT OR Apache-2.0
// A map from allocation ids to values, in ascending order: sorted arrays of bounded length instead
// of a node an entry. Ids are mostly dense, so that a lookup is a guess that holds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "varve/kladde.hpp"

namespace varve::kladde {

// References and iterators are good until the next entry comes or goes. The interface is that of
// std::map, as far as it is needed; the first member of an entry must be left as it is.
template <class T>
class IdMap {
 public:
  using value_type = std::pair<Id, T>;

  template <bool is_const>
  class Iterator {
   public:
    using Map = std::conditional_t<is_const, const IdMap, IdMap>;
    using iterator_category = std::forward_iterator_tag;
    using value_type = IdMap::value_type;
    using difference_type = std::ptrdiff_t;
    using reference = std::conditional_t<is_const, const value_type&, value_type&>;
    using pointer = std::conditional_t<is_const, const value_type*, value_type*>;

    Iterator() = default;
    Iterator(Map* map, std::size_t chunk, std::size_t index)
        : map_(map), chunk_(chunk), index_(index) {}
    reference operator*() const { return map_->chunks_[chunk_][index_]; }
    pointer operator->() const { return &**this; }
    Iterator& operator++() {
      if (++index_ == map_->chunks_[chunk_].size()) {
        ++chunk_;
        index_ = 0;
      }
      return *this;
    }
    Iterator operator++(int) {
      Iterator before = *this;
      ++*this;
      return before;
    }
    friend bool operator==(const Iterator& a, const Iterator& b) {
      return a.chunk_ == b.chunk_ && a.index_ == b.index_;
    }

   private:
    Map* map_ = nullptr;
    std::size_t chunk_ = 0;
    std::size_t index_ = 0;
  };
  using iterator = Iterator<false>;
  using const_iterator = Iterator<true>;

  bool empty() const { return count_ == 0; }
  std::size_t size() const { return count_; }
  iterator begin() { return {this, 0, 0}; }
  iterator end() { return {this, chunks_.size(), 0}; }
  const_iterator begin() const { return {this, 0, 0}; }
  const_iterator end() const { return {this, chunks_.size(), 0}; }

  iterator find(Id id) { return found<iterator>(this, id); }
  const_iterator find(Id id) const { return found<const_iterator>(this, id); }
  bool contains(Id id) const { return find(id) != end(); }
  // Starts to load the entry into the processor's cache, if the ids are dense.
  [[gnu::always_inline]] void prefetch(Id id) const {
    const std::size_t at = firsts_.empty() ? 0 : (id - firsts_.front()) / k_chunk_entries;
    if (at < firsts_.size() && id - firsts_[at] < chunks_[at].size()) {
      const value_type* const entry = &chunks_[at][id - firsts_[at]];
      __builtin_prefetch(entry);
      __builtin_prefetch(entry + 1);  // it may end in the next line
    }
  }
  // The entry, which must be there.
  T& at(Id id) {
    VARVE_ASSERT(contains(id));
    return find(id)->second;
  }
  const T& at(Id id) const {
    VARVE_ASSERT(contains(id));
    return find(id)->second;
  }
  // The first entry whose id is not below.
  const_iterator lower_bound(Id id) const {
    const Place place = place_of(id);
    return place.chunk < chunks_.size() && place.index == chunks_[place.chunk].size()
               ? const_iterator(this, place.chunk + 1, 0)
               : const_iterator(this, place.chunk, place.index);
  }

  // The entry, made with a value of its own if there was none, and whether it was made.
  std::pair<T*, bool> try_emplace(Id id) {
    if (!empty() && id > chunks_.back().back().first && chunks_.back().size() < k_chunk_entries) {
      T& appended = chunks_.back().emplace_back(id, T()).second;
      ++count_;
      return {&appended, true};
    }
    Place place = place_of(id);
    if (is_at(place, id)) {
      return {&chunks_[place.chunk][place.index].second, false};
    }
    if (place.chunk == chunks_.size() ||
        (place.chunk + 1 == chunks_.size() && place.index == k_chunk_entries)) {
      // Ids that only grow leave full chunks behind.
      place = {chunks_.size(), 0};
      chunks_.emplace_back().reserve(chunks_.size() > 1 ? k_chunk_entries : 0);
      firsts_.push_back(id);
    } else if (chunks_[place.chunk].size() == k_chunk_entries) {
      place = halve(place);
    }
    Chunk& chunk = chunks_[place.chunk];
    chunk.emplace(chunk.begin() + static_cast<std::ptrdiff_t>(place.index), id, T());
    firsts_[place.chunk] = chunk.front().first;
    ++count_;
    return {&chunk[place.index].second, true};
  }
  T& operator[](Id id) { return *try_emplace(id).first; }

  void erase(Id id) {
    const Place place = place_of(id);
    if (!is_at(place, id)) {
      return;
    }
    --count_;
    const auto chunk = chunks_.begin() + static_cast<std::ptrdiff_t>(place.chunk);
    chunk->erase(chunk->begin() + static_cast<std::ptrdiff_t>(place.index));
    if (chunk->empty()) {
      chunks_.erase(chunk);
      firsts_.erase(firsts_.begin() + static_cast<std::ptrdiff_t>(place.chunk));
      return;
    }
    firsts_[place.chunk] = chunk->front().first;
    const auto next = chunk + 1;
    if (next != chunks_.end() && chunk->size() + next->size() <= k_chunk_entries / 2) {
      std::move(next->begin(), next->end(), std::back_inserter(*chunk));
      chunks_.erase(next);
      firsts_.erase(firsts_.begin() + static_cast<std::ptrdiff_t>(place.chunk) + 1);
    }
  }
  void clear() {
    chunks_.clear();
    firsts_.clear();
    count_ = 0;
  }

 private:
  static constexpr std::size_t k_chunk_entries = 128;
  using Chunk = std::vector<value_type>;  // never empty
  struct Place {
    std::size_t chunk = 0;
    std::size_t index = 0;
  };

  // Where an id stands or would be put: in the last chunk that does not begin behind it.
  [[gnu::always_inline]] Place place_of(Id id) const {
    const std::size_t distance = firsts_.empty() ? 0 : id - firsts_.front();
    const Place dense{distance / k_chunk_entries, distance % k_chunk_entries};
    return is_at(dense, id) ? dense : search(id);
  }
  [[gnu::noinline]] Place search(Id id) const {
    if (firsts_.empty() || id < firsts_.front()) {
      return {0, 0};
    }
    // Dense ids fill their chunks, so the distance from either end is a good guess.
    const std::size_t last = firsts_.size() - 1;
    const auto is_chunk = [&](std::size_t at) {
      return at < last && firsts_[at] <= id && id < firsts_[at + 1];
    };
    std::size_t at = last;
    if (id < firsts_[last]) {
      at = (id - firsts_.front()) / k_chunk_entries;
      at = is_chunk(at) ? at : last - 1 - (firsts_[last] - id - 1) / k_chunk_entries;
      if (!is_chunk(at)) {
        at = static_cast<std::size_t>(std::ranges::upper_bound(firsts_, id) - firsts_.begin()) - 1;
      }
    }
    const Chunk& chunk = chunks_[at];
    const std::size_t guess = id - firsts_[at];
    if (guess < chunk.size() && chunk[guess].first == id) {
      return {at, guess};
    }
    if (id > chunk.back().first) {
      return {at, chunk.size()};
    }
    const auto entry = std::partition_point(
        chunk.begin(), chunk.end(), [&](const value_type& value) { return value.first < id; });
    return {at, static_cast<std::size_t>(entry - chunk.begin())};
  }
  bool is_at(Place place, Id id) const {
    return place.chunk < chunks_.size() && place.index < chunks_[place.chunk].size() &&
           chunks_[place.chunk][place.index].first == id;
  }
  template <class Found, class Map>
  static Found found(Map* map, Id id) {
    const Place place = map->place_of(id);
    return map->is_at(place, id) ? Found(map, place.chunk, place.index) : map->end();
  }
  // Makes two chunks of a full one; gives the place anew.
  Place halve(Place place) {
    constexpr std::size_t k_half = k_chunk_entries / 2;
    Chunk upper;
    upper.reserve(k_chunk_entries);
    Chunk& lower = chunks_[place.chunk];
    std::move(lower.begin() + k_half, lower.end(), std::back_inserter(upper));
    lower.erase(lower.begin() + k_half, lower.end());
    const auto behind = static_cast<std::ptrdiff_t>(place.chunk) + 1;
    firsts_.insert(firsts_.begin() + behind, upper.front().first);
    chunks_.insert(chunks_.begin() + behind, std::move(upper));
    return place.index <= k_half ? place : Place{place.chunk + 1, place.index - k_half};
  }

  std::vector<Id> firsts_;  // of each chunk
  std::vector<Chunk> chunks_;
  std::size_t count_ = 0;
};

}  // namespace varve::kladde
