// SPDX-License-Identifier: MIT OR Apache-2.0
// The state of a store: what the table says, with the journal's records on top (sections 5
// and 8.2).
#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <functional>
#include <span>
#include <vector>

#include "base/assert.hpp"
#include "kladde/codec/record.hpp"
#include "kladde/read/walker.hpp"
#include "kladde/state/allocation.hpp"
#include "kladde/state/rope.hpp"

namespace varve::kladde {

// A stretch of an allocation's bytes: at a file address, or zero.
struct ByteRun {
  std::uint32_t start = 0;
  std::uint32_t size = 0;
  bool zero = true;
  std::uint64_t address = 0;
  bool journaled = false;  // stands in the journal, not in a data page
};

// Merged pieces have addresses from this one on, which is past the end of any file.
inline constexpr std::uint64_t k_merged_address = (k_max_u32 + 1) * k_page_bytes;

// How many pieces a replay may make with so much memory.
constexpr std::size_t pieces_within(std::uint64_t memory_bytes) {
  constexpr std::uint64_t k_bytes_a_piece = 64;
  constexpr std::uint64_t k_least = 1024;
  return std::max(memory_bytes / k_bytes_a_piece, k_least);
}

class State {
 public:
  // What records have changed about one id since the committed state.
  struct Touched {
    bool exists = false;
    bool recreated = false;  // freed since: nothing of the committed bytes is left in place
    RopePool::Root rope = 0;
  };
  // A free, a resize to `offset`, or a write of bytes that stand in a row.
  struct Change {
    Id id = 0;
    std::uint32_t offset = 0;
    std::uint32_t length = 0;
    RecordKind kind = RecordKind::free;
    std::uint64_t at = 0;  // write: a stream offset
  };
  // Has the same effect as a run of writes to one id, unless it has no pieces: first `rest`, then
  // each piece at its offset.
  struct Merged {
    std::vector<Change> rest;
    std::vector<std::pair<std::uint32_t, Piece>> pieces;
  };
  using Merge = std::function<Merged(std::span<const Change> writes)>;

  // `committed` is not owned. More than `max_pieces` pieces are refused (a copy can double them),
  // and so are copies that cost more work than a multiple of them.
  explicit State(const Allocations& committed, std::size_t max_pieces = SIZE_MAX)
      : committed_(&committed), max_pieces_(max_pieces) {}
  // The committed state has been moved to `committed`.
  void rebind(const Allocations& committed) { committed_ = &committed; }
  void set_max_pieces(std::size_t max_pieces) { max_pieces_ = max_pieces; }
  // apply() settles by itself once so many changes are noted.
  void set_max_noted(std::size_t max_noted) { max_noted_ = max_noted; }
  std::size_t noted() const { return noted_.size(); }

  bool exists(Id id) const;
  std::uint32_t size(Id id) const;  // 0 if it does not exist

  // Replays one record. `extents` say where the transaction's record bytes stand in the file. What
  // concerns one allocation alone is noted: it costs least when much of it is brought in at once,
  // allocation by allocation. The fault is malformed-transaction (a splice over the size bound) or
  // limit; the state is then undefined.
  std::expected<void, Fault> apply(const Record& record, std::span<const Extent> extents);
  // Brings in what was noted. Due before anything but apply() and clear() is called. `merge` is
  // offered the long runs of writes, and may read their id as it was before them.
  std::expected<void, Fault> settle(const Merge& merge = nullptr);

  // Calls visit(ByteRun) for the bytes of [from, to) in order; what lies past the size is left out.
  template <class F>
  void for_runs(Id id, std::uint32_t from, std::uint32_t to, F visit) const;
  // The same in the committed state.
  template <class F>
  void for_committed_runs(Id id, std::uint32_t from, std::uint32_t to, F visit) const;

  // Calls visit(Id, const Allocation*) for every id that exists, ascending: with the allocation if
  // no record has touched it, else with nullptr.
  template <class F>
  void for_each(F visit) const;
  // Every id that exists, ascending.
  std::vector<Id> ids() const;
  const IdMap<Touched>& touched() const {
    VARVE_ASSERT(noted_.empty());
    return touched_;
  }
  // No more pieces than this exist after settle(): a change splits one, adds one, and may first
  // touch its id.
  std::size_t max_settled_pieces() const { return pool_.nodes() + 3 * noted_.size(); }
  const RopePool& pool() const { return pool_; }
  const Allocations& committed() const { return *committed_; }
  // Forgets the records: what they led to is the committed state now.
  void clear() {
    noted_.clear();
    touched_.clear();
    pool_.clear();
  }

 private:
  using Root = RopePool::Root;
  void note_write(const Record& record, std::span<const Extent> extents);
  void bring_in(const Change& change);
  void bring_in_writes(std::span<const Change> writes);  // to one id
  std::expected<void, Fault> check_pieces() const;
  Touched& touch(Id id);
  void grow(Touched& touched, std::uint64_t end);
  Root payload_rope(const Record& record, std::span<const Extent> extents);
  Root source_rope(Id id, std::uint32_t from, std::uint32_t length);
  void overwrite(Root& rope, std::uint32_t offset, std::uint32_t length, Root fresh);
  void zero_source(const Record& record);
  std::expected<void, Fault> splice(const Record& record, std::span<const Extent> extents);
  void transfer(const Record& record);

  const Allocations* committed_;
  std::size_t max_pieces_;
  std::size_t max_noted_ = std::size_t{1} << 16;  // 1.5 MiB of changes
  std::vector<Change> noted_;
  IdMap<Touched> touched_;
  RopePool pool_;
};

// Calls visit(ByteRun) for the bytes of [from, to) of an allocation as its statements have it.
template <class F>
void for_fragment_runs(const FragmentList* fragments, std::uint32_t from, std::uint32_t to,
                       F visit) {
  std::uint64_t at = from;
  if (fragments != nullptr) {
    fragments->for_range(from, to, [&](const Fragment& whole) {
      const Fragment fragment = whole.clipped(from, to);
      if (fragment.start > at) {
        visit(ByteRun{static_cast<std::uint32_t>(at),
                      static_cast<std::uint32_t>(fragment.start - at), true, 0});
      }
      visit(ByteRun{fragment.start, fragment.size, !fragment.has_bytes(), fragment.address});
      at = fragment.end();
    });
  }
  if (at < to) {
    visit(ByteRun{static_cast<std::uint32_t>(at), static_cast<std::uint32_t>(to - at), true, 0});
  }
}

template <class F>
void State::for_committed_runs(Id id, std::uint32_t from, std::uint32_t to, F visit) const {
  const Allocation allocation = committed_->at(id);
  for_fragment_runs(&allocation.fragments, from, to, visit);
}

template <class F>
void State::for_each(F visit) const {
  auto changed = touched_.begin();
  const auto visit_changed_below = [&](std::uint64_t bound) {
    for (; changed != touched_.end() && changed->first < bound; ++changed) {
      if (changed->second.exists) {
        visit(changed->first, static_cast<const Allocation*>(nullptr));
      }
    }
  };
  for (const auto& [id, allocation] : *committed_) {
    visit_changed_below(id);
    if (changed != touched_.end() && changed->first == id) {
      visit_changed_below(std::uint64_t{id} + 1);
    } else if (allocation.exists) {
      visit(id, &allocation);
    }
  }
  visit_changed_below(k_max_u32 + 1);
}

template <class F>
void State::for_runs(Id id, std::uint32_t from, std::uint32_t to, F visit) const {
  const std::uint32_t end = std::min(to, size(id));
  if (from >= end) {
    return;
  }
  const auto found = touched_.find(id);
  if (found == touched_.end()) {
    for_committed_runs(id, from, end, visit);
    return;
  }
  pool_.for_range(found->second.rope, from, end, [&](std::uint32_t at, const Piece& piece) {
    if (piece.kind == PieceKind::zero) {
      visit(ByteRun{at, piece.length, true, 0});
      return;
    }
    if (piece.kind == PieceKind::merged) {
      visit(ByteRun{at, piece.length, false, k_merged_address + piece.at, true});
      return;
    }
    if (piece.kind == PieceKind::literal) {
      for_stream_parts(piece.at, piece.length,
                       [&](std::uint32_t skip, std::uint32_t size, std::uint64_t address) {
                         visit(ByteRun{at + skip, size, false, address, true});
                       });
      return;
    }
    const auto begin = static_cast<std::uint32_t>(piece.at);
    for_committed_runs(piece.source, begin, begin + piece.length, [&](ByteRun run) {
      run.start = at + (run.start - begin);
      visit(run);
    });
  });
}

}  // namespace varve::kladde
