// SPDX-License-Identifier: MIT OR Apache-2.0
// The last part of a flush: what was written becomes the committed state in memory, exactly as an
// open of the file would resolve it.
#include <algorithm>

#include "kladde/read/epoch_pin.hpp"
#include "kladde/state/id_order.hpp"
#include "kladde/write/flush.hpp"
#include "kladde/write/fresh_pages.hpp"

namespace varve::kladde {

void Flush::commit() {
  Ledger& ledger = store_.ledger;
  const auto add_table = [&](PageNumber page, std::uint32_t statements, base::ByteSpan content) {
    TableUse use;
    use.epoch = epoch_;
    use.statements = statements;
    use.content_bytes = static_cast<std::uint32_t>(content.size());
    use.interior = page >= k_slot_count && !std::ranges::binary_search(layout_.shape.leaves, page);
    ledger.add_table(page, use);
  };
  add_table(slot_, layout_.header_statements, layout_.header_content);
  for (const NewTable& table : layout_.pages) {
    add_table(table.page, table.statements, table.content);
  }
  std::span<const NewStatement> statements = statements_;
  std::span<const ByteRange> cleared = plan_.cleared;
  for (std::size_t i = 0; i < plan_.ids.size(); ++i) {
    store_.committed.prefetch(plan_.ids[std::min(i + k_prefetch_items, plan_.ids.size() - 1)].id);
    const PlannedId& plan = plan_.ids[i];
    apply(plan, statements.first(plan.statements), cleared.first(plan.clearings));
    statements = statements.subspan(plan.statements);
    cleared = cleared.subspan(plan.clearings);
    if (plan.touched && !plan.exists && !store_.recovering) {
      store_.unused_ids.insert(plan.id);
    }
  }
  if (fresh_pages_ != nullptr) {
    fresh_pages_->commit(epoch_);
  }
  drop_pages();
  ledger.settle();
  store_.bytes_moved += consolidation_.bytes;
  store_.shape = std::move(layout_.shape);
  store_.mixed_tables.clear();
  store_.space.committed(epoch_);
  store_.lifetimes = 0;
  store_.overwritten.clear();
  store_.chosen.reset();
  store_.journal_records = 0;
  store_.state.clear();
  store_.merged_bytes.clear();
  store_.journal.begin(epoch_ + 1, next_journal_);
  store_.recovered_journal.clear();
  store_.first_flush = false;
  store_.has_wiped_slot = false;
  store_.must_flush = false;
  store_.flush_is_due = false;
  store_.recovering = false;
}

void Flush::erase(Id id, FragmentList& fragments, std::uint64_t from, std::uint64_t to) {
  fragments.erase(from, to, changes_);
  store_.ledger.apply(id, changes_);
}

void Flush::overlay(Id id, FragmentList& fragments, std::span<const Fragment> fresh) {
  // The changes of so many stay in the processor's cache.
  constexpr std::size_t k_max_batch_fragments = 256;
  while (!fresh.empty()) {
    const std::size_t count = std::min(fresh.size(), k_max_batch_fragments);
    fragments.overlay(fresh.first(count), changes_);
    store_.ledger.apply(id, changes_);
    fresh = fresh.subspan(count);
  }
}

void Flush::apply_content(const PlannedId& plan, FragmentList& fragments,
                          std::span<const NewStatement> statements,
                          std::span<const ByteRange> cleared) {
  fresh_.clear();
  std::uint64_t stated_bytes = 0;
  for (const NewStatement& made : statements) {
    const Statement& statement = made.statement;
    if (statement.is_content()) {
      const bool in_line = statement.kind == StatementKind::in_line;
      const FragmentKind kind = in_line                                ? FragmentKind::in_line
                                : statement.kind == StatementKind::ref ? FragmentKind::ref
                                                                       : FragmentKind::zero;
      fresh_.emplace_back() = {
          statement.offset, statement.size, made.table, kind,
          in_line ? content_address(made.table) + made.in_content : statement.address};
      stated_bytes += statement.size;
    }
  }
  if (stated_bytes != plan.size) {
    for (const ByteRange& range : cleared) {
      erase(plan.id, fragments, range.from, range.to);
    }
    overlay(plan.id, fragments, fresh_);
    return;
  }
  // The allocation is stated whole. A Ref that only changes its table leaves its data page as it
  // is.
  Ledger& ledger = store_.ledger;
  if (const Fragment* old = fragments.only(); old != nullptr && fresh_.size() == 1 &&
                                              old->address == fresh_[0].address &&
                                              old->start == 0 && old->size == plan.size) {
    ledger.rest_instead(old->table, fresh_[0].table);
  } else {
    fragments.for_each([&](const Fragment& fragment) { ledger.remove(plan.id, fragment); });
    for (const Fragment& fragment : fresh_) {
      ledger.add(plan.id, fragment);
    }
  }
  fragments.assign(fresh_);
}

void Flush::apply(const PlannedId& plan, std::span<const NewStatement> statements,
                  std::span<const ByteRange> cleared) {
  const auto present = plan.present_kept + plan.statements;
  if (!plan.touched && plan.statements == 0 &&
      store_.committed.lower_counts(plan.id, present, plan.older_kept)) {
    return;
  }
  Allocation allocation = store_.committed.at(plan.id);
  if (plan.contents + plan.clearings > 0) {
    apply_content(plan, allocation.fragments, statements, cleared);
  }
  const NewStatement* anchor = nullptr;
  const NewStatement* size = nullptr;
  if (plan.tombstone || plan.size_statement == PlannedId::Size::shrink) {
    anchor = &statements.back();
  } else if (plan.size_statement != PlannedId::Size::nothing) {
    size = &statements.back();
  }
  const std::uint32_t old_size = allocation.size;
  const PageNumber old_anchor = allocation.anchor_table;
  allocation.exists = plan.exists;
  allocation.size = plan.size;
  allocation.present = present;
  apply_anchor(plan, allocation, anchor);
  if (plan.exists && allocation.fragments.covered() < plan.size) {
    deny_growth(plan, allocation, old_size);
  }
  apply_witness(plan, allocation, old_anchor, anchor, size);
  if (!plan.exists && present == 0) {
    store_.committed.erase(plan.id);
  } else {
    store_.committed.put(plan.id, allocation);
  }
}

inline void Flush::apply_anchor(const PlannedId& plan, Allocation& allocation,
                                const NewStatement* anchor) {
  const PageNumber old = allocation.anchor_table;
  if (anchor != nullptr) {
    allocation.older = plan.present_kept;
    allocation.anchor_table = anchor->table;
  } else if (store_.options.dialect == Dialect::b && plan.exists) {
    allocation.older = 0;
  } else {
    allocation.older = plan.older_kept;
  }
  if (allocation.older == 0) {
    allocation.anchor_table = k_no_table;
  }
  store_.ledger.rest_instead(old, allocation.anchor_table);
  if (allocation.anchor_table == k_no_table && old != k_no_table) {
    // An anchor over nothing older denies nothing: its bytes are zero anyway.
    std::vector<Fragment> denied;
    allocation.fragments.for_each([&](const Fragment& fragment) {
      if (fragment.kind == FragmentKind::denied && fragment.table == old) {
        denied.push_back(fragment);
      }
    });
    for (const Fragment& fragment : denied) {
      erase(plan.id, allocation.fragments, fragment.start, fragment.end());
    }
  }
}

// Bytes that growth exposed under an anchor that stays are decided by it.
void Flush::deny_growth(const PlannedId& plan, Allocation& allocation, std::uint32_t old_size) {
  if (allocation.anchor_table == k_no_table || plan.size <= old_size) {
    return;
  }
  std::vector<ByteRange> gaps;
  std::uint32_t done = old_size;
  allocation.fragments.for_range(old_size, plan.size, [&](const Fragment& fragment) {
    if (fragment.start > done) {
      gaps.push_back({done, fragment.start});
    }
    done = static_cast<std::uint32_t>(fragment.end());
  });
  if (done < plan.size) {
    gaps.push_back({done, plan.size});
  }
  for (const ByteRange& gap : gaps) {
    const Fragment fragment{gap.from, gap.to - gap.from, allocation.anchor_table,
                            FragmentKind::denied, 0};
    overlay(plan.id, allocation.fragments, {&fragment, 1});
  }
}

inline void Flush::apply_witness(const PlannedId& plan, Allocation& allocation,
                                 PageNumber old_anchor, const NewStatement* anchor,
                                 const NewStatement* size) {
  const PageNumber old = allocation.witness_table;
  PageNumber now = k_no_table;
  if (plan.exists && store_.options.dialect == Dialect::b) {
    now = size != nullptr ? size->table : old;
  } else if (plan.exists) {
    const Fragment* last = plan.size > 0 ? allocation.fragments.at(plan.size - 1) : nullptr;
    const bool by_content = last != nullptr && last->kind != FragmentKind::denied;
    if (by_content) {
      now = k_no_table;
    } else if (anchor != nullptr) {
      now = allocation.anchor_table == k_no_table ? anchor->table : k_no_table;
    } else if (size != nullptr) {
      now = size->table;
    } else if (plan.witness_kept) {
      // Where it was the anchor that said the size, it is a mere witness once nothing older is
      // left.
      now = old != k_no_table                       ? old
            : allocation.anchor_table == k_no_table ? old_anchor
                                                    : k_no_table;
    }
  }
  allocation.witness_table = now;
  store_.ledger.rest_instead(old, now);
}

void Flush::drop_pages() {
  std::set<PageNumber> gone = dropped_pages_;
  gone.insert(layout_.dropped_interior.begin(), layout_.dropped_interior.end());
  for (const PageNumber page : gone) {
    store_.ledger.erase_table(page);
  }
  gone.erase(old_slot_);
  for (const PageNumber page : store_.ledger.take_dead_data()) {
    store_.space.drop(page);
  }
  gone.insert(store_.recovered_journal.begin(), store_.recovered_journal.end());
  // A first page that nothing was appended to was reserved all the same.
  if (old_journal_ >= k_first_free_page && old_journal_ < store_.space.page_count() &&
      old_journal_ != next_journal_) {
    gone.insert(old_journal_);
  }
  if (!store_.journal.pages().empty()) {
    gone.erase(store_.journal.first_page());
  }
  for (const PageNumber page : gone) {
    store_.space.drop(page);
  }
  // A reader that refreshes may still need the journals that the two headers have folded.
  auto& folded = store_.folded_journals;
  folded.emplace_back(store_.journal.pages().begin(), store_.journal.pages().end());
  const bool wanted = !folded.back().empty() &&
                      store_.signals.held_elsewhere(k_refresh_signal, k_refresh_signal + 1);
  for (; folded.size() > (wanted ? k_slot_count : 0); folded.pop_front()) {
    for (const PageNumber page : folded.front()) {
      store_.space.drop(page);
    }
  }
}

}  // namespace varve::kladde
