// SPDX-License-Identifier: MIT OR Apache-2.0
// How much of each page the committed state still rests on, and what it is. Every change of an
// allocation's fragments passes through here; a page whose count drops to zero is free for the next
// flush, and sparse pages are found in order of what is left of them.
#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/state/page_map.hpp"

namespace varve::kladde {

// Where a page is in a SparseList.
struct Listing {
  static constexpr std::uint32_t k_unlisted = UINT32_MAX;
  std::uint32_t grade = k_unlisted;
  std::uint32_t position = 0;
};

// Pages by their live bytes, in grades of k_grade_bytes, so that a change takes constant time. Full
// pages are left out.
inline constexpr std::uint32_t k_grade_bytes = 64;
using SparseList = std::array<std::vector<PageNumber>, k_page_bytes / k_grade_bytes>;

struct TableUse {
  std::uint64_t epoch = 0;
  std::uint32_t live = 0;        // fragments, anchors and size witnesses that rest on it
  bool used = false;             // is a table page of the committed state
  bool interior = false;         // has children
  bool fixed = false;            // found damaged: not read again
  bool changed = false;          // since the last Ledger::settle()
  std::uint32_t statements = 0;  // that stand in it, dead ones included
  std::uint32_t content_bytes = 0;
  Listing listed;

  // About the bytes that its live statements take, never less: a statement that decides several
  // stretches counts as so many.
  std::uint32_t coverage() const {
    return live >= statements
               ? content_bytes
               : static_cast<std::uint32_t>(std::uint64_t{content_bytes} * live / statements);
  }
};

// A Ref fragment that lies in a data page, named by its place.
struct PageUse {
  Id id = 0;
  std::uint32_t start = 0;
  std::uint32_t size = 0;
};

struct DataPageUse {
  std::uint64_t live = 0;  // bytes
  Listing listed;
  bool used = false;
  bool changed = false;  // since the last Ledger::settle()
  // More fragments than any writer puts into a page, or found damaged: stays where it is.
  bool fixed = false;
  std::vector<PageUse> uses;  // in no order; not kept for fixed pages
};

class Ledger {
 public:
  // Counts what a loaded allocation rests on; its tables must have been added.
  void add(Id id, const Allocation& allocation);

  // A fragment of some allocation comes or goes.
  void add(Id id, const Fragment& fragment);
  void remove(Id id, const Fragment& fragment);
  void apply(Id id, const FragmentChanges& changes);
  // The same for an anchor or size witness; k_no_table is none.
  void rest_on(PageNumber table) {
    if (table != k_no_table) {
      ++changed_table(table).live;
    }
  }
  void rest_no_more(PageNumber table) {
    if (table != k_no_table) {
      VARVE_ASSERT(tables_.at(table).live > 0);
      --changed_table(table).live;
    }
  }
  void rest_instead(PageNumber old, PageNumber table) {
    if (old != table) {
      rest_no_more(old);
      rest_on(table);
    }
  }

  void add_table(PageNumber page, const TableUse& use);
  void erase_table(PageNumber page);
  // Files the pages that changed under what is left of them: once per flush.
  void settle();

  std::uint64_t epoch_of(PageNumber table) const { return tables_.at(table).epoch; }
  const TableUse& table(PageNumber page) const { return tables_.at(page); }
  // Leaves (slots aside) without any live statement.
  const std::set<PageNumber>& dead_tables() const { return dead_tables_; }
  // Takes the data pages that nothing uses any more since the last call.
  std::vector<PageNumber> take_dead_data();

  std::uint64_t data_pages() const { return data_pages_; }
  std::uint64_t live_bytes() const { return live_bytes_; }  // in data pages
  // Nullptr if it is no data page in use.
  const DataPageUse* data_page(PageNumber page) const;
  // Of a page in use.
  std::uint8_t kind_of(PageNumber page) const {
    return data_page(page) != nullptr ? k_kind_data : k_kind_table;
  }
  // Leaves it where it is from now on.
  void fix(PageNumber page);
  void fix_table(PageNumber page);
  const SparseList& sparse_data() const { return sparse_data_; }
  // Table pages without children, slots aside.
  const SparseList& sparse_tables() const { return sparse_tables_; }
  // In all table pages, dead ones included.
  std::uint64_t statements() const { return statements_; }

 private:
  TableUse& changed_table(PageNumber page) {
    TableUse& use = tables_[page];
    if (!std::exchange(use.changed, true)) {
      changed_tables_.push_back(page);
    }
    return use;
  }
  DataPageUse& changed_data(PageNumber page);

  PageMap<TableUse> tables_;  // slots included
  std::set<PageNumber> dead_tables_;
  PageMap<DataPageUse> data_;
  std::uint64_t data_pages_ = 0;
  std::uint64_t live_bytes_ = 0;
  SparseList sparse_data_;
  SparseList sparse_tables_;
  std::uint64_t statements_ = 0;
  std::vector<PageNumber> changed_data_;
  std::vector<PageNumber> changed_tables_;
};

}  // namespace varve::kladde
