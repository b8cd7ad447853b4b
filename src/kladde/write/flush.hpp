// SPDX-License-Identifier: MIT OR Apache-2.0
// One flush, step by step (section 9.1). Nothing in the store changes before every page that it
// needs is there; from the first write on an error is final.
#pragma once

#include "kladde/write/consolidation.hpp"
#include "kladde/write/flush_plan.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

class FreshPages;

class Flush {
 public:
  // `consolidation` is what rides along. `fresh` has been prepared, for allocations that are in the
  // journal but not in the store's state.
  Flush(StoreCore& store, Consolidation consolidation, FreshPages* fresh = nullptr);
  // A compaction reads its pages back before the header names them: no journal has their content.
  enum class Check : std::uint8_t { none, read_back };
  Result<void> run(Check check = Check::none);

 private:
  // A part of a content statement's bytes, in a data page of this flush.
  struct DataPiece {
    std::uint32_t content = 0;  // index in the plan
    std::uint32_t start = 0;    // in the allocation
    std::uint32_t size = 0;
    std::uint32_t page = 0;  // index in data_pages_
    std::uint32_t in_page = 0;
  };

  // Steps 1, 2 and 6: everything that can fail without harm.
  Result<void> prepare();
  void choose_dropped();
  Result<void> read_dropped(PageNumber page);
  bool needs_page(const PlannedContent& content) const;
  void place_data();
  Result<void> make_statements();
  Result<void> add_content(const PlannedId& plan, const PlannedContent& content);
  NewStatement& add_statement(const PlannedId& plan, StatementKind kind, std::uint32_t offset,
                              std::uint32_t size);
  void add_size(const PlannedId& plan);
  Result<std::vector<PageNumber>> take(std::size_t count);

  // Steps 3 to 5, 7 and 8.
  Result<void> write_pages();
  Result<void> write_data();
  Result<void> read_back() const;
  Result<void> write_slot();

  // What was written is the committed state now.
  void commit();
  void apply(const PlannedId& plan, std::span<const NewStatement> statements,
             std::span<const ByteRange> cleared);
  void apply_content(const PlannedId& plan, FragmentList& fragments,
                     std::span<const NewStatement> statements, std::span<const ByteRange> cleared);
  void erase(Id id, FragmentList& fragments, std::uint64_t from, std::uint64_t to);
  void overlay(Id id, FragmentList& fragments, std::span<const Fragment> fresh);
  void apply_anchor(const PlannedId& plan, Allocation& allocation, const NewStatement* anchor);
  void apply_witness(const PlannedId& plan, Allocation& allocation, PageNumber old_anchor,
                     const NewStatement* anchor, const NewStatement* size);
  void deny_growth(const PlannedId& plan, Allocation& allocation, std::uint32_t old_size);
  void drop_pages();

  StoreCore& store_;
  Consolidation consolidation_;
  FreshPages* fresh_pages_;
  std::uint64_t epoch_;
  PageNumber slot_;
  PageNumber old_slot_;
  std::set<PageNumber> dropped_pages_;
  std::vector<DroppedStatement> dropped_;
  FlushPlan plan_;
  // In the order of the pages: first what is new, then what was brought together, which lives
  // longer and is kept apart from it.
  std::vector<DataPiece> pieces_;
  std::size_t next_new_ = 0;  // the piece to be stated next of either kind
  std::size_t next_aged_ = 0;
  std::size_t data_page_count_ = 0;
  std::vector<PageNumber> data_pages_;
  std::vector<NewStatement> statements_;
  std::unique_ptr<std::byte[]> payloads_;  // of the inline statements
  std::size_t payload_bytes_ = 0;
  std::vector<Fragment> fresh_;  // of the id that is being applied
  FragmentChanges changes_;      // the same
  TableLayout layout_;
  std::vector<PageNumber> taken_;
  PageNumber old_journal_ = 0;
  PageNumber next_journal_ = 0;
};

}  // namespace varve::kladde
