// SPDX-License-Identifier: MIT OR Apache-2.0
// What the statements of one world say about one id, resolved (section 6.3), with what a writer
// needs to know when it drops table pages (section 6.5).
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "kladde/state/fragments.hpp"
#include "kladde/state/id_map.hpp"
#include "varve/kladde.hpp"

namespace varve::kladde {

// No page has this number.
inline constexpr PageNumber k_no_table = 0xFFFFFFFF;

struct Allocation {
  std::uint32_t size = 0;
  bool exists = false;
  // Dialect A: the page of the anchor, while statements older than it are present; else
  // k_no_table.
  PageNumber anchor_table = k_no_table;
  // The page of a statement without bytes that the size or the existence rests on (k_no_table if a
  // content statement's fragment ends at the size, or the anchor says it). Dialect B: the page of
  // the statement that states the size.
  PageNumber witness_table = k_no_table;
  std::uint32_t present = 0;  // statements that name the id, dead ones included
  std::uint32_t older = 0;    // of those, the ones older than the anchor
  FragmentList fragments;

  // The fragment that has all the bytes, or nullptr.
  const Fragment* whole() const {
    const Fragment* const only = fragments.only();
    return only != nullptr && only->has_bytes() && only->size == size ? only : nullptr;
  }
};

// The allocations of a world, in id order. Most have all their bytes in one statement, perhaps with
// an anchor and a few dead statements; such an allocation takes 20 bytes here, and is unpacked when
// it is read. What an iterator refers to lasts until the iterator moves or ends.
class Allocations {
  struct Entry {
    std::uint32_t table;  // the statement's page; with a size of 0, an index in general_
    PageNumber page;      // of the bytes
    PageNumber anchor_table;
    std::uint32_t offset : 12;
    std::uint32_t size : 12;
    std::uint32_t in_line : 1;
    std::uint32_t witnessed : 1;  // the statement also states the size
    std::uint32_t present : 3;
    std::uint32_t older : 3;
  };

 public:
  class Iterator {
   public:
    using value_type = std::pair<Id, Allocation>;
    using difference_type = std::ptrdiff_t;

    Iterator() = default;
    Iterator(const Allocations* all, IdMap<Entry>::const_iterator at) : all_(all), at_(at) {}
    const value_type& operator*() const {
      if (!current_) {
        current_.emplace(at_->first, all_->unpack(at_->second));
      }
      return *current_;
    }
    const value_type* operator->() const { return &**this; }
    Iterator& operator++() {
      ++at_;
      current_.reset();
      return *this;
    }
    void operator++(int) { ++*this; }
    friend bool operator==(const Iterator& a, const Iterator& b) { return a.at_ == b.at_; }

   private:
    const Allocations* all_ = nullptr;
    IdMap<Entry>::const_iterator at_;
    mutable std::optional<value_type> current_;
  };

  bool empty() const { return entries_.empty(); }
  std::size_t size() const { return entries_.size(); }
  Iterator begin() const { return {this, entries_.begin()}; }
  Iterator end() const { return {this, entries_.end()}; }
  Iterator find(Id id) const { return {this, entries_.find(id)}; }
  Iterator lower_bound(Id id) const { return {this, entries_.lower_bound(id)}; }
  // Calls visit(id, allocation) in order; faster than the iterators.
  template <class Visit>
  void for_each(Visit visit) const {
    for (const auto& [id, entry] : entries_) {
      visit(id, unpack(entry));
    }
  }
  // The same, but calls visit_inline(id, table) for an allocation that rests on nothing but one
  // inline statement.
  template <class Visit, class VisitInline>
  void for_each(Visit visit, VisitInline visit_inline) const {
    for (const auto& [id, entry] : entries_) {
      if (entry.in_line != 0 && entry.witnessed == 0 && entry.anchor_table == k_no_table) {
        visit_inline(id, entry.table);
      } else {
        visit(id, unpack(entry));
      }
    }
  }
  bool contains(Id id) const { return entries_.contains(id); }
  // One that does not exist if no statement names the id. It shares its fragments with the stored
  // one, so a caller that changes them must put() it back.
  [[gnu::always_inline]] Allocation at(Id id) const {
    const auto found = entries_.find(id);
    return found != entries_.end() ? unpack(found->second) : Allocation();
  }
  // Of an allocation that has all its bytes in one statement. The size is 0 for any other, and for
  // some of those.
  struct Whole {
    std::uint64_t address = 0;
    std::uint32_t size = 0;
  };
  [[gnu::always_inline]] Whole whole_at(Id id) const {
    const auto found = entries_.find(id);
    if (found == entries_.end()) {
      return {};
    }
    const Entry& entry = found->second;
    return {std::uint64_t{entry.page} * k_page_bytes + entry.offset, entry.size};
  }
  // 0 if it does not exist.
  std::uint32_t size_of(Id id) const {
    const auto found = entries_.find(id);
    if (found == entries_.end()) {
      return 0;
    }
    return found->second.size != 0 ? found->second.size : general_[found->second.table].size;
  }

  [[gnu::always_inline]] void prefetch(Id id) const { entries_.prefetch(id); }

  void put(Id id, const Allocation& allocation);
  // The same for a new id with one statement, which is inline and has all the bytes.
  void add_inline(Id id, std::uint64_t address, std::uint32_t size, bool is_witnessed);
  // For an id that has lost dead statements and nothing else. Returns false, having changed
  // nothing,
  // if it is not packed or its anchor is no longer needed.
  bool lower_counts(Id id, std::uint32_t present, std::uint32_t older);
  void erase(Id id);
  void clear() { *this = Allocations(); }

 private:
  static bool pack(const Allocation& allocation, Entry& entry);
  [[gnu::always_inline]] Allocation unpack(const Entry& entry) const {
    if (entry.size == 0) {
      return general_[entry.table];
    }
    return {
        .size = entry.size,
        .exists = true,
        .anchor_table = entry.anchor_table,
        .witness_table = entry.witnessed != 0 ? entry.table : k_no_table,
        .present = entry.present,
        .older = entry.older,
        .fragments = FragmentList({0, entry.size, entry.table,
                                   entry.in_line != 0 ? FragmentKind::in_line : FragmentKind::ref,
                                   std::uint64_t{entry.page} * k_page_bytes + entry.offset})};
  }
  void release(const Entry& entry);

  IdMap<Entry> entries_;
  std::deque<Allocation> general_;
  std::vector<std::uint32_t> unused_;  // indexes in general_
};

}  // namespace varve::kladde
