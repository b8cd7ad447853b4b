// SPDX-License-Identifier: MIT OR Apache-2.0
// Which statement decides which bytes of one allocation: an ordered list of disjoint fragments with
// cheap changes in the middle.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "kladde/codec/layout.hpp"

namespace varve::kladde {

enum class FragmentKind : std::uint8_t {
  ref,      // bytes of a data page
  in_line,  // bytes of a table page
  zero,     // a Zero statement
  denied,   // a Shrink or Tombstone: zero, and no witness of the size
};

// A maximal stretch of bytes that one statement decides. Bytes in no fragment are zero because no
// statement matches them.
struct Fragment {
  std::uint32_t start = 0;
  std::uint32_t size = 0;
  PageNumber table = 0;  // the table page that holds the statement
  FragmentKind kind = FragmentKind::ref;
  std::uint64_t address = 0;  // ref and in_line: where the bytes stand in the file

  std::uint64_t end() const { return std::uint64_t{start} + size; }
  bool has_bytes() const { return kind == FragmentKind::ref || kind == FragmentKind::in_line; }
  // The part of the fragment within [from, to), which must not be empty.
  Fragment clipped(std::uint64_t from, std::uint64_t to) const;
};

// What a change of a list takes out, and what it puts in instead. Each is sorted and disjoint.
struct FragmentChanges {
  std::vector<Fragment> removed;
  std::vector<Fragment> added;
};

// Copies are cheap, because they share a list of several fragments: after a change of one copy, the
// others must not be used.
class FragmentList {
 public:
  FragmentList() = default;
  explicit FragmentList(const Fragment& only) : one_(only) {}

  bool empty() const { return count() == 0; }
  std::size_t count() const { return many_ ? many_->count : (one_.size > 0 ? 1 : 0); }
  // Nullptr unless there is exactly one.
  const Fragment* only() const { return !many_ && one_.size > 0 ? &one_ : nullptr; }
  // Sum of the sizes.
  std::uint64_t covered() const { return many_ ? many_->covered : one_.size; }
  // Replaces the list by sorted, disjoint fragments.
  void assign(std::span<const Fragment> fragments);

  // Calls `visit` with every fragment that reaches into [from, to), whole and in order.
  template <class F>
  void for_range(std::uint64_t from, std::uint64_t to, F visit) const;
  template <class F>
  void for_each(F visit) const {
    for_range(0, UINT64_MAX, visit);
  }
  // How many fragments have their last byte in [from, to). Does not visit them.
  std::size_t count_ending_in(std::uint64_t from, std::uint64_t to) const;
  // The fragment that holds the byte, or nullptr.
  const Fragment* at(std::uint64_t byte) const;

  // Both of these set `changes`. A fragment that is cut is removed whole, and its rest is added.
  // Leaves no fragment in [from, to).
  void erase(std::uint64_t from, std::uint64_t to, FragmentChanges& changes);
  // Puts `fresh` (sorted, disjoint) over the list, in one pass over the parts that it touches.
  void overlay(std::span<const Fragment> fresh, FragmentChanges& changes);

 private:
  using Chunk = std::vector<Fragment>;
  struct Position {
    std::size_t chunk = 0;
    std::size_t index = 0;
  };
  struct Many {
    std::vector<Chunk> chunks;
    std::size_t count = 0;
    std::uint64_t covered = 0;
  };
  std::span<const Fragment> chunk(std::size_t i) const;
  std::size_t chunk_count() const { return many_ ? many_->chunks.size() : count(); }
  // The first fragment that ends behind `byte`.
  Position first_ending_behind(std::uint64_t byte) const;
  void splice(Position first, std::size_t removed_count, std::span<const Fragment> instead);
  void splice_one(Position first, std::size_t removed_count, std::span<const Fragment> instead);
  void tidy(std::size_t chunk);

  // Most allocations have one fragment, and there may be millions of them: nothing is kept here
  // that only the others need.
  Fragment one_;  // the only fragment, while there is no more than one; else of size 0
  std::shared_ptr<Many> many_;
};

template <class F>
void FragmentList::for_range(std::uint64_t from, std::uint64_t to, F visit) const {
  if (empty() || from >= to) {
    return;
  }
  if (!many_) {
    if (one_.start < to && from < one_.end()) {
      visit(one_);
    }
    return;
  }
  Position at = first_ending_behind(from);
  for (; at.chunk < chunk_count(); ++at.chunk, at.index = 0) {
    const auto fragments = chunk(at.chunk);
    for (; at.index < fragments.size(); ++at.index) {
      if (fragments[at.index].start >= to) {
        return;
      }
      visit(fragments[at.index]);
    }
  }
}

}  // namespace varve::kladde
