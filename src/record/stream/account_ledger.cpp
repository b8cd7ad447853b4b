// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/account_ledger.hpp"

#include <algorithm>
#include <unordered_map>

#include "base/reasons.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::serve {

namespace {

// The keys besides the hashes of a row's content and path. Each is combined with another hash.
enum class LedgerFact : std::uint8_t {
  replaced = 1,   // of a path
  unordered_row,  // likewise
  sync_rev,       // of a sync's seq
  newest,         // of an account, like the rest
  unordered,
  sync,
  deletion,
  status,
  searched,
  active,
  inactive,
};

std::uint64_t ledger_key(LedgerFact fact, std::uint64_t hash) {
  return jss::combined_hash(hash, static_cast<std::uint64_t>(fact));
}

// A repository's clock may be wrong, so that its new events seem old. Searches that find nothing
// are limited to a first few, and one per so many events.
constexpr std::uint64_t k_max_first_searches = 16;
constexpr std::uint64_t k_events_per_search = 4096;
constexpr std::size_t k_max_horizon_accounts = 255;

}  // namespace

Result<void> AccountLedger::index_row(const jss::Event& row) {
  jss::MaxTable& table = index_->table;
  if (jss::ranges_include(note_.listed, row.seq)) {
    // It must supersede nothing, because a lagging stream may have restored an older version, whose
    // correction is older too. It is only kept from an older sync.
    return table.raise(ledger_key(LedgerFact::newest, account_hash(row)), revision_of(row.rev));
  }
  const RowMark mark = RowMark::of(row);
  if (mark.time_us > index_->latest.time_us && mark.time_us <= plausible_us_ &&
      is_placed(row.seq)) {
    index_->latest = mark;
  }
  const std::uint64_t account = account_hash(row);
  const Revision rev = revision_of(row.rev);
  const jss::MaxTable::Value place{row.seq, static_cast<std::uint64_t>(mark.time_us)};
  const bool is_unordered = lacks_revision(row);
  // A refetch may append a delete without a revision, which says nothing about the stream.
  if (is_unordered && is_placed(row.seq)) {
    index_->has_unordered = true;
    VARVE_TRY(table.raise(ledger_key(LedgerFact::unordered, account), place));
  }
  if (jss::is_commit(row.kind)) {
    const std::uint64_t path = path_hash(row);
    VARVE_TRY(is_unordered ? table.raise(ledger_key(LedgerFact::unordered_row, path), place)
                           : table.raise(path, rev));
    VARVE_TRY(table.raise(ledger_key(LedgerFact::newest, account), rev));
    if (is_replacement(row.kind)) {
      VARVE_TRY(table.raise(ledger_key(LedgerFact::replaced, path), place));
    }
    // A record shows that a deleted account has returned, even if that status is in a gap.
    if (jss::is_materialization(row.kind)) {
      VARVE_TRY(table.raise(ledger_key(LedgerFact::status, account), place));
    }
  } else if (is_sync(row.kind)) {
    VARVE_TRY(table.raise(ledger_key(LedgerFact::sync_rev, account + 2 * row.seq), rev));
    VARVE_TRY(table.raise(ledger_key(LedgerFact::sync, account), place));
  } else if (is_kind(row.kind, jss::Kind::account)) {
    const bool ends = jss::ends_account(row.kind, row.payload);
    VARVE_TRY(
        table.raise(ledger_key(ends ? LedgerFact::deletion : LedgerFact::status, account), place));
    const bool is_active = !ends && !jss::MarkerBody::read(row.payload).is_hidden();
    VARVE_TRY(table.raise(
        ledger_key(is_active ? LedgerFact::active : LedgerFact::inactive, account), place));
  }
  return table.raise(mark.content, place);
}

Result<void> AccountLedger::add(const jss::Event& row) {
  if (!index_) {
    return {};
  }
  if (row.witnessed_at > plausible_us_) {
    plausible_us_ = archive_.latest_plausible_us();
  }
  ++index_->added;
  Result<void> done = index_row(row);
  if (!done) {
    clear();
  }
  return done;
}

// Newest first.
Result<void> AccountLedger::index_rows(const Predicate& rows, std::uint64_t limit,
                                       const std::function<void(const jss::Event&)>& visit) {
  if (stop_()) {
    return fail(ErrorCode::io, reasons::k_interrupted, "interrupted");
  }
  plausible_us_ = archive_.latest_plausible_us();
  Result<void> done;
  VARVE_TRY(archive_.scan(rows, limit, true, [&](const jss::Event& row) {
    if (done) {
      done = index_row(row);
      visit(row);
    }
  }));
  return done;
}

Result<void> AccountLedger::extend() {
  if (index_->first_seq == 0) {
    return {};
  }
  Predicate earlier;
  earlier.seq_last = index_->first_seq - 1;
  std::uint64_t rows = 0;
  std::uint64_t first_seq = 0;
  std::unordered_map<std::uint64_t, Revision> by_account;  // so that a resync counts once
  const auto sample = [&](const jss::Event& row) {
    ++rows;
    first_seq = row.seq;
    if (jss::is_commit(row.kind) && by_account.size() < k_max_horizon_accounts &&
        !jss::ranges_include(note_.listed, row.seq)) {
      by_account.emplace(account_hash(row), revision_of(row.rev));
    }
  };
  VARVE_TRY(index_rows(earlier, options_.window_rows, sample));
  index_->first_seq = rows < options_.window_rows ? 0 : first_seq;
  std::vector<Revision> revs;
  for (const auto& entry : by_account) {
    revs.push_back(entry.second);
  }
  std::ranges::sort(revs);
  index_->horizon = revs.empty() ? index_->horizon : revs[revs.size() / 2];
  return {};
}

// Hosts order their events differently, so some rows before this one are indexed too.
Result<void> AccountLedger::cover(std::uint64_t seq) {
  if (index_->first_seq < seq - std::min(seq, options_.window_rows)) {
    return {};
  }
  while (index_->first_seq > seq) {
    VARVE_TRY(extend());
  }
  return extend();
}

Result<void> AccountLedger::cover_since(std::int64_t time_us) {
  if (!index_) {
    index_.emplace(Index{archive_.make_table()});
  }
  index_->events = index_->vain_searches = 0;
  Predicate earlier;
  earlier.until_us = time_us;
  VARVE_ASSIGN(const auto before, archive_.marks(earlier, 1, true));
  return cover(before.empty() ? 0 : before.front().seq);
}

Result<void> AccountLedger::shrink() {
  if (!index_ || index_->added < 2 * options_.window_rows) {
    return {};
  }
  clear();
  return cover_since(INT64_MAX);
}

Result<Revision> AccountLedger::newest_of(const jss::Event& event) {
  return index_->table.get(ledger_key(LedgerFact::newest, account_hash(event)));
}

Result<AccountFacts> AccountLedger::read_facts(const jss::Event& event, const RowMark& mark) {
  jss::MaxTable& table = index_->table;
  const std::uint64_t account = account_hash(event);
  AccountFacts facts{.kind = event.kind, .rev = revision_of(event.rev)};
  VARVE_ASSIGN(const auto copy, table.get(mark.content));
  facts.copy_seq = copy.high;
  facts.copy_us = static_cast<std::int64_t>(copy.low);
  facts.is_unordered = lacks_revision(event);
  if (!facts.is_unordered && index_->has_unordered) {
    VARVE_ASSIGN(const auto unordered, table.get(ledger_key(LedgerFact::unordered, account)));
    facts.is_unordered = unordered.high != 0;
  }
  if (jss::is_commit(event.kind)) {
    const std::uint64_t path = path_hash(event);
    VARVE_ASSIGN(facts.record_rev, table.get(path));
    if (facts.is_unordered) {
      VARVE_ASSIGN(const auto last, table.get(ledger_key(LedgerFact::unordered_row, path)));
      facts.unordered_seq = last.high;
    }
    if (facts.record_rev >= facts.rev) {
      VARVE_ASSIGN(const auto replaced, table.get(ledger_key(LedgerFact::replaced, path)));
      facts.replaced_seq = replaced.high;
      facts.replaced_us = static_cast<std::int64_t>(replaced.low);
    }
  }
  VARVE_ASSIGN(const auto last_sync, table.get(ledger_key(LedgerFact::sync, account)));
  facts.sync_seq = last_sync.high;
  if (facts.sync_seq != 0) {
    VARVE_ASSIGN(facts.sync_rev,
                 table.get(ledger_key(LedgerFact::sync_rev, account + 2 * facts.sync_seq)));
  }
  VARVE_ASSIGN(const auto deletion, table.get(ledger_key(LedgerFact::deletion, account)));
  facts.deletion_seq = deletion.high;
  facts.deletion_us = static_cast<std::int64_t>(deletion.low);
  if (facts.deletion_seq != 0) {
    VARVE_ASSIGN(const auto status, table.get(ledger_key(LedgerFact::status, account)));
    facts.has_returned = status.high > facts.deletion_seq;
  }
  if (is_kind(event.kind, jss::Kind::account)) {
    VARVE_ASSIGN(const auto active, table.get(ledger_key(LedgerFact::active, account)));
    VARVE_ASSIGN(const auto inactive, table.get(ledger_key(LedgerFact::inactive, account)));
    if (active.high > inactive.high) {
      facts.active_seq = active.high;
      facts.active_us = static_cast<std::int64_t>(active.low);
    }
  }
  return facts;
}

Result<AccountFacts> AccountLedger::facts_of(const jss::Event& event, const RowMark& mark,
                                             Search search) {
  VARVE_ASSIGN(AccountFacts facts, read_facts(event, mark));
  const bool is_affordable =
      index_->vain_searches < k_max_first_searches + ++index_->events / k_events_per_search;
  const bool is_old = !event.rev.empty() && facts.rev <= index_->horizon;
  // A sync ends records of any age, so it is worth every search.
  const bool is_worth =
      is_old ? is_affordable || is_sync(event.kind) : is_affordable && search == Search::always;
  // Such an event is stored again whatever the earlier rows say.
  const bool is_settled = facts.is_unordered && facts.copy_seq != 0;
  if (search == Search::never || !is_worth || is_settled || index_->first_seq == 0 ||
      apply_account_rule(facts) != Ruling::store || !jss::is_did(event.did)) {
    return facts;
  }
  const std::uint64_t searched = ledger_key(LedgerFact::searched, account_hash(event));
  VARVE_ASSIGN(const auto before, index_->table.get(searched));
  if (before.high != 0) {
    return facts;
  }
  Predicate account;
  account.terms.push_back({"did", std::string(event.did)});
  account.seq_last = index_->first_seq - 1;
  VARVE_TRY(index_rows(account, UINT64_MAX, [](const jss::Event&) {}));
  VARVE_TRY(index_->table.raise(searched, {1, 0}));
  VARVE_ASSIGN(facts, read_facts(event, mark));
  if (is_sync(event.kind)) {
    return facts;
  }
  if (facts.copy_seq != 0) {
    VARVE_TRY(cover(facts.copy_seq));  // the host lags, so its times misplaced the replay
  } else if (apply_account_rule(facts) == Ruling::store) {
    ++index_->vain_searches;
  }
  return facts;
}

}  // namespace varve::serve
