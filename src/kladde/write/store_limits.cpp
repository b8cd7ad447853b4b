// SPDX-License-Identifier: MIT OR Apache-2.0
// When a commit flushes first, and which commits are refused because the file would no longer open
// with the same options. Opening limits three things by StoreOptions::max_memory_bytes: the bytes
// of one transaction, the pieces that replaying the journal makes, and the table's statements.
#include <algorithm>

#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_most_pieces = std::size_t{1} << 22;
// A flush needs about 400 bytes and a microsecond for each allocation that it creates or frees.
constexpr std::uint64_t k_lifetimes_per_budget_page = 32;
// It needs a third of that for each small write.
constexpr std::uint64_t k_changes_per_budget_page = 128;
// An overwrite makes a flush restate two or three other allocations.
// Each page of a large allocation counts as one, which trades total time for shorter pauses.
constexpr std::uint64_t k_overwrites_per_budget_page = 8;
constexpr std::uint64_t k_min_overwrites_per_flush = 4096;  // fewer would not be worth a sync
// A larger transaction would leave the flush as much to merge again.
constexpr std::uint64_t k_min_commits_per_split_flush = 16;

// At most so many pieces come of a transaction on an empty journal; a copy counts as a write. A
// payload is one piece per journal page.
std::uint64_t pieces_of(const TransactionBody& body, const Allocations& committed) {
  std::uint64_t pieces = body.size() / k_stream_bytes + 1;
  Id previous = 0;
  for (const Record& record : body.records) {
    const bool first_use = std::exchange(previous, record.id) != record.id;
    pieces += (record.kind == RecordKind::free ? 0 : 1) + (record.offset > 0 ? 1 : 0) +
              (first_use && committed.contains(record.id) ? 1 : 0);
  }
  return pieces;
}

bool has_many_overwrites(const StoreCore& store) {
  return store.overwritten.count() >=
         std::max(k_min_overwrites_per_flush,
                  k_overwrites_per_budget_page * store.options.journal_budget_pages);
}

}  // namespace

void StoreCore::prepare_due_flush() {
  if (!has_many_overwrites(*this) || !options.consolidate || compaction) {
    return;
  }
  merge_dense_writes();
  // After an error, the flush chooses again and reports it.
  if (auto choice = choose_consolidation(*this, Effort::budgeted, work_per_flush(*this))) {
    chosen = std::move(*choice);
  }
}

Result<void> StoreCore::make_room(const TransactionBody& body) {
  const auto refuse = [&](const std::string& what) {
    return fail(ErrorCode::limit, word::limit,
                what + ", and the file would not open with a memory limit of " +
                    std::to_string(options.max_memory_bytes) +
                    " bytes; raise StoreOptions::max_memory_bytes",
                path);
  };
  const std::uint64_t max_pieces = pieces_within(options.max_memory_bytes);
  // A quarter is kept for what flushes add by themselves, and for the tombstones of frees.
  const std::uint64_t max_statements = options.max_memory_bytes / sizeof(Statement) / 4 * 3;
  // A replay does not merge writes, as a flush that then failed may have done.
  const std::uint64_t unmerged =
      merged_bytes.empty() ? 0 : 2 * journal_records + journal.pages().size();
  const std::uint64_t at_most = state.max_settled_pieces() + unmerged + 3 * body.records.size() +
                                body.size() / k_stream_bytes + 1;
  const bool near_limit = at_most > max_pieces || ledger.statements() + at_most > max_statements;
  const std::uint64_t pieces = near_limit ? pieces_of(body, committed) : 0;
  if (body.size() > options.max_memory_bytes || pieces > max_pieces) {
    return refuse("the transaction is too large");
  }
  const std::uint64_t max_changes = k_changes_per_budget_page * options.journal_budget_pages;
  const bool over_budget =
      flush_is_due || journal.pages().size() >= options.journal_budget_pages ||
      lifetimes >= k_lifetimes_per_budget_page * options.journal_budget_pages ||
      state.noted() >= max_changes || has_many_overwrites(*this) ||
      state.pool().nodes() > k_most_pieces;
  if (must_flush || over_budget || (near_limit && journal.transactions() > 0)) {
    VARVE_TRY(flush());
  } else if (short_pauses && state.noted() + body.records.size() >= max_changes &&
             body.records.size() < max_changes / k_min_commits_per_split_flush) {
    // The next commit will flush, so this one takes about half of that work.
    merge_dense_writes();
    flush_is_due = true;
  }
  const auto is_free = [](const Record& record) { return record.kind == RecordKind::free; };
  const auto fits = [&] { return ledger.statements() + pieces <= max_statements; };
  if (!near_limit || fits() || std::ranges::all_of(body.records, is_free)) {
    return {};
  }
  if (compacted_epoch != header.epoch) {  // dead statements may be all that is in the way
    VARVE_TRY(compact());
    compacted_epoch = header.epoch;
  }
  return fits() ? Result<void>() : refuse("the address table would be too large");
}

}  // namespace varve::kladde
