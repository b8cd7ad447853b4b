// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/ledger.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "kladde/state/id_order.hpp"

namespace varve::kladde {

namespace {

// Pages fuller than that are not listed: nothing is won by rewriting them.
constexpr std::uint32_t k_full_bytes = k_max_page_content * 97 / 100;

bool is_leaf(PageNumber page, const TableUse& use) { return page >= k_slot_count && !use.interior; }

PageNumber page_of(const Fragment& fragment) {
  return static_cast<PageNumber>(fragment.address / k_page_bytes);
}

// Moves a page in the list to where its coverage belongs.
template <class Use>
void list(SparseList& list, PageMap<Use>& uses, PageNumber page, std::uint64_t coverage,
          bool wanted) {
  const std::uint32_t grade = wanted && coverage <= k_full_bytes
                                  ? static_cast<std::uint32_t>(coverage) / k_grade_bytes
                                  : Listing::k_unlisted;
  Listing& listed = uses[page].listed;
  if (grade == listed.grade) {
    return;
  }
  if (listed.grade != Listing::k_unlisted) {
    std::vector<PageNumber>& pages = list[listed.grade];
    pages[listed.position] = pages.back();
    uses[pages.back()].listed.position = listed.position;
    pages.pop_back();
  }
  listed.grade = grade;
  if (grade != Listing::k_unlisted) {
    listed.position = static_cast<std::uint32_t>(list[grade].size());
    list[grade].push_back(page);
  }
}

}  // namespace

void Ledger::add(Id id, const Allocation& allocation) {
  allocation.fragments.for_each([&](const Fragment& fragment) { add(id, fragment); });
  rest_on(allocation.anchor_table);
  rest_on(allocation.witness_table);
}

DataPageUse& Ledger::changed_data(PageNumber page) {
  DataPageUse& use = data_[page];
  data_pages_ += std::exchange(use.used, true) ? 0 : 1;
  if (!std::exchange(use.changed, true)) {
    changed_data_.push_back(page);
  }
  return use;
}

void Ledger::add(Id id, const Fragment& fragment) {
  rest_on(fragment.table);
  if (fragment.kind != FragmentKind::ref) {
    return;
  }
  DataPageUse& use = changed_data(page_of(fragment));
  use.live += fragment.size;
  live_bytes_ += fragment.size;
  if (use.uses.size() == k_page_bytes) {
    use.fixed = true;
    use.uses = {};
  }
  if (!use.fixed) {
    use.uses.push_back({id, fragment.start, fragment.size});
  }
}

void Ledger::remove(Id id, const Fragment& fragment) {
  rest_no_more(fragment.table);
  if (fragment.kind != FragmentKind::ref) {
    return;
  }
  DataPageUse& use = changed_data(page_of(fragment));
  VARVE_ASSERT(use.live >= fragment.size);
  use.live -= fragment.size;
  live_bytes_ -= fragment.size;
  if (!use.fixed) {
    // At most a page's worth of them.
    const auto gone = std::ranges::find_if(
        use.uses, [&](const PageUse& one) { return one.id == id && one.start == fragment.start; });
    VARVE_ASSERT(gone != use.uses.end());
    *gone = use.uses.back();
    use.uses.pop_back();
  }
}

// In the order of the offsets, so that a fragment goes before another takes its start, and the rest
// of a cut fragment finds its page in the processor's cache.
void Ledger::apply(Id id, const FragmentChanges& changes) {
  const std::vector<Fragment>& removed = changes.removed;
  const auto use_of = [&](std::size_t i) -> const DataPageUse& {
    return data_.at(page_of(removed[std::min(i, removed.size() - 1)]));
  };
  auto added = changes.added.begin();
  const auto add_before = [&](std::uint64_t end) {
    for (; added != changes.added.end() && added->start < end; ++added) {
      add(id, *added);
    }
  };
  for (std::size_t i = 0; i < removed.size(); ++i) {
    __builtin_prefetch(&use_of(i + k_prefetch_items).uses);
    const std::vector<PageUse>& soon = use_of(i + k_prefetch_items / 2).uses;
    __builtin_prefetch(soon.data());
    __builtin_prefetch(soon.data() + soon.size() / 2);
    __builtin_prefetch(soon.data() + soon.size());
    remove(id, removed[i]);
    add_before(removed[i].end());
  }
  add_before(UINT64_MAX);
}

void Ledger::add_table(PageNumber page, const TableUse& use) {
  VARVE_ASSERT(!tables_.at(page).used);
  tables_[page] = use;
  changed_table(page).used = true;
  statements_ += use.statements;
}

void Ledger::erase_table(PageNumber page) {
  TableUse& use = tables_[page];
  VARVE_ASSERT(use.used && use.live == 0);
  list(sparse_tables_, tables_, page, 0, false);
  statements_ -= use.statements;
  use = {};
  dead_tables_.erase(page);
}

void Ledger::settle() {
  for (const PageNumber page : changed_data_) {
    DataPageUse& use = data_[page];
    use.changed = false;
    list(sparse_data_, data_, page, use.live, use.used && !use.fixed);
  }
  changed_data_.clear();
  for (const PageNumber page : changed_tables_) {
    TableUse& use = tables_[page];
    use.changed = false;
    if (use.used && is_leaf(page, use)) {
      list(sparse_tables_, tables_, page, use.coverage(), !use.fixed && use.live > 0);
      if (use.live == 0) {
        dead_tables_.insert(page);
      }
    }
  }
  changed_tables_.clear();
}

std::vector<PageNumber> Ledger::take_dead_data() {
  std::vector<PageNumber> out;
  for (const PageNumber page : changed_data_) {
    if (data_.at(page).live == 0) {
      list(sparse_data_, data_, page, 0, false);
      out.push_back(page);
      data_[page] = {};
      --data_pages_;
    }
  }
  return out;
}

const DataPageUse* Ledger::data_page(PageNumber page) const {
  const DataPageUse& use = data_.at(page);
  return use.used ? &use : nullptr;
}

void Ledger::fix_table(PageNumber page) {
  tables_[page].fixed = true;
  list(sparse_tables_, tables_, page, 0, false);
}

void Ledger::fix(PageNumber page) {
  DataPageUse& use = data_[page];
  use.fixed = true;
  use.uses = {};
  list(sparse_data_, data_, page, 0, false);
}

}  // namespace varve::kladde
