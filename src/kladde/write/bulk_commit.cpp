// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/bulk_commit.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "kladde/write/flush.hpp"

namespace varve::kladde {

namespace {

// Fewer would not be worth a flush. The next commit would start one after so many anyway.
constexpr std::uint64_t k_min_bulk_allocations_per_budget_page = 32;
constexpr std::size_t k_min_borrowed_bytes = 1024;
constexpr std::size_t k_max_write_head_bytes = 12;  // kind, id, offset and length

void add_write(TransactionBody& body, const FreshAllocation& allocation) {
  body.add({.kind = RecordKind::write, .id = allocation.id}, allocation.bytes(),
           allocation.size >= k_min_borrowed_bytes ? TransactionBody::Payload::borrowed
                                                   : TransactionBody::Payload::copied);
}

// StoreCore::make_room() sees only the listed records, so the others must not bring the store near
// a limit.
bool suits_bulk(const StoreCore& store, const TransactionBody& body,
                std::span<const FreshAllocation> allocations) {
  std::uint64_t bytes = body.size();
  for (const FreshAllocation& allocation : allocations) {
    bytes += allocation.size + k_max_write_head_bytes;
  }
  const std::uint64_t entries = store.ledger.statements() + store.state.max_settled_pieces() +
                                store.journal.pages().size() +
                                3 * (store.journal_records + body.records.size() +
                                     allocations.size() + bytes / k_stream_bytes);
  return allocations.size() >=
             k_min_bulk_allocations_per_budget_page * store.options.journal_budget_pages &&
         bytes <= k_max_u32 / 2 && entries <= pieces_within(store.options.max_memory_bytes) / 2;
}

// The bytes that add_write() would give the body, without the entries in its list of records.
void add_unlisted(TransactionBody& body, std::span<const FreshAllocation> allocations) {
  std::size_t most_bytes = body.bytes.size();
  for (const FreshAllocation& allocation : allocations) {
    most_bytes +=
        k_max_write_head_bytes + (allocation.size < k_min_borrowed_bytes ? allocation.size : 0);
  }
  body.bytes.reserve(most_bytes);
  Record record{.kind = RecordKind::write};
  for (const FreshAllocation& allocation : allocations) {
    if (allocation.size >= k_min_borrowed_bytes) {
      add_write(body, allocation);
      body.records.pop_back();
    } else {
      record.id = allocation.id;
      record.length = allocation.size;
      append_record(body.bytes, record, allocation.bytes());
    }
  }
}

Result<void> flush_with(StoreCore& store, FreshPages& pages) {
  store.merge_dense_writes();
  store.settled();
  store.chosen.reset();
  Consolidation consolidation;
  if (store.options.consolidate) {
    VARVE_ASSIGN(consolidation,
                 choose_consolidation(store, Effort::budgeted, work_per_flush(store)));
  }
  return Flush(store, std::move(consolidation), &pages).run();
}

// Applies the records that the last transaction has from `position` on.
void apply_unlisted(StoreCore& store, std::size_t position,
                    std::span<const FreshAllocation> allocations) {
  TransactionBody writes;
  for (const FreshAllocation& allocation : allocations) {
    add_write(writes, allocation);
  }
  for (Record record : writes.records) {
    record.position += static_cast<std::uint32_t>(position);
    record.payload_position += static_cast<std::uint32_t>(position);
    [[maybe_unused]] const auto applied = store.state.apply(record, store.appended);
    VARVE_ASSERT(applied);  // only a splice or a limit can fail
  }
  store.lifetimes += allocations.size();
}

}  // namespace

Result<void> commit_in_bulk(StoreCore& store, TransactionBody& body,
                            LargeVector<FreshAllocation> allocations) {
  // An id whose dead statements are still in the table needs the flush's plan.
  std::erase_if(allocations, [&](const FreshAllocation& allocation) {
    const bool needs_plan = allocation.size == 0 || store.committed.contains(allocation.id);
    if (needs_plan) {
      add_write(body, allocation);
    }
    return needs_plan;
  });
  if (!suits_bulk(store, body, allocations)) {
    for (const FreshAllocation& allocation : allocations) {
      add_write(body, allocation);
    }
    return store.commit(body);
  }
  VARVE_TRY(store.check(body));
  const std::size_t listed_bytes = body.size();
  add_unlisted(body, allocations);
  VARVE_TRY(store.make_room(body));
  FreshPages pages(store, allocations);
  if (auto appended = pages.prepare().and_then([&] { return store.append(body); }); !appended) {
    pages.give_back();
    return appended;
  }
  body = {};
  store.count.records += allocations.size();
  store.journal_records += allocations.size();
  store.highest_id = std::max(store.highest_id, allocations.back().id);
  Result<void> outcome;
  if (store.guard.usable()) {
    store.guard.after_commit([&] {
      if (outcome = flush_with(store, pages); !outcome && !store.poisoned) {
        outcome = {};  // the journal has the transaction, and the next flush reports the obstacle
        pages.give_back();
        apply_unlisted(store, listed_bytes, allocations);
      }
    });
  }
  VARVE_TRY(outcome);
  if (store.syncs_each_commit()) {
    return store.sync_commits();
  }
  return {};
}

}  // namespace varve::kladde
