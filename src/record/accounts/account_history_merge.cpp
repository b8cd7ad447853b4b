// SPDX-License-Identifier: MIT OR Apache-2.0
// How listings become rows, without undoing anything that the stream has recorded.

#include <algorithm>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/state/tombstones.hpp"
#include "record/accounts/account_history.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_max_merged_accounts = 1000;
constexpr unsigned k_blocks_between_chunks = 4;  // of the stream, which waits meanwhile

}  // namespace

void AccountHistory::watch(const jss::Event& row) {
  if (jss::is_commit(row.kind) && wanted_.collections.includes(row.collection)) {
    watch_writer(row.did);
  }
  const auto found = missing_.accounts.find(row.did);
  if (found == missing_.accounts.end()) {
    return;
  }
  MissingAccount& account = found->second;
  if (jss::is_commit(row.kind) && account.is_inactive && !account.listing &&
      world_.steady_us() < account.believed_until_us) {
    // Its server has just called it inactive, and must not be asked again at each write.
    is_unsaved_ |= std::exchange(account.is_forgotten, false);
    account.due_us = std::min(account.due_us, account.believed_until_us);
    next_due_us_ = std::min(next_due_us_, account.due_us);
  } else if (!jss::is_commit(row.kind) || account.is_inactive) {
    // It may have returned, or moved.
    account.has_news = true;
    is_unsaved_ |= std::exchange(account.is_forgotten, false);
    account.due_us = next_due_us_ = 0;
    if (account.failures >= k_attempts_until_settled) {
      account.failures = 0;
      ++unsettled_;
    }
  }
  if (is_kind(row.kind, jss::Kind::account) && jss::MarkerBody::read(row.payload).active == true) {
    is_unsaved_ |= std::exchange(account.is_inactive, false);
  }
  if (!account.listing || !watched_) {
    return;
  }
  account.listing->has_later_event = true;
  account.listing->has_later_status |= is_kind(row.kind, jss::Kind::account);
  if (jss::is_commit(row.kind)) {
    watched_ = touched_->raise(path_hash(row), {row.seq, 0});
  } else if (jss::ends_account(row.kind, row.payload)) {
    watched_ = touched_->raise(account_hash(row), {row.seq, 0});
  }
}

// The reader's records from before `cut_us` are compared too.
Result<void> AccountHistory::Merge::compare(std::int64_t cut_us, const BackgroundStep::Stop& stop) {
  const auto add = [this](jss::Event row) {
    row.seq = diff.fetched + 1;
    return diff.add_fetched(row);
  };
  SpoolReader reader;
  for (const auto& [did, listing] : listings) {
    jss::Event resync;
    resync.kind = static_cast<std::uint8_t>(jss::Kind::sync);
    resync.did = did;
    resync.rev = listing->rev();
    // A deleted account was not asked, and the archive may have lost its return.
    const RecordedAccount& recorded = listing->recorded();
    resync.witnessed_at = recorded.is_deleted ? recorded.status_us : cut_us;
    // Without it, the comparison takes no absence for a deletion.
    if (listing->outcome) {
      VARVE_TRY(add(resync));
    }
    for (const SpooledBlock& block : listing->blocks()) {
      VARVE_ASSIGN(const auto rows, reader.read(block));
      VARVE_TRY(each_row_until(stop, add)(rows));
    }
  }
  VARVE_TRY(compare_optimistic_rows(stop));
  return diff.compare({.is_complete = true}, stop);
}

// A row that was inserted since the survey may be newer than the listing.
Result<void> AccountHistory::Merge::compare_optimistic_rows(const BackgroundStep::Stop& stop) {
  if (optimistic_dids.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto accounts, orders->read_accounts(optimistic_dids, stop));
  for (const ReadAccount& account : accounts) {
    const auto& noted = listings.at(account.did)->recorded().optimistic;
    for (const std::string& uri : account.optimistic) {
      if (noted.contains(uri)) {
        VARVE_TRY(diff.end_unless_known(uri, stop));
      }
    }
  }
  return {};
}

Result<void> AccountHistory::begin_merge() {
  const bool is_due = complete_.size() >= k_max_merged_accounts || hosts_.is_idle() ||
                      world_.steady_us() >= next_merge_us_;
  if (complete_.empty() || !is_due) {
    return {};
  }
  Listings listings;
  HistoryScope scope;
  for (; !complete_.empty() && listings.size() < k_max_merged_accounts; complete_.pop_front()) {
    if (const auto& listing = complete_.front(); !listing->is_dropped) {
      VARVE_ENSURE(!listing->has_doubts());
      scope.accounts.names.insert(listing->did);
      scope.collections.add(*listing->collections);
      listings.emplace(listing->did, listing);
    }
  }
  if (listings.empty()) {
    return {};
  }
  VARVE_ASSIGN(RepairOrders* const reader, reader_to_compare(false));
  const jss::RecordNote& note = position_.note();
  merge_ = std::make_unique<Merge>(archive_, HistoryDiff::Terms{.scope = std::move(scope),
                                                                .last_seq = counters_.last_seq,
                                                                .incomplete = {},
                                                                .unread = missing_.unread,
                                                                .reader = reader,
                                                                .unplaced = note.unplaced,
                                                                .listed = note.listed,
                                                                .is_listing = true});
  for (const auto& [did, listing] : listings) {
    if (listing->outcome && !listing->recorded().optimistic.empty() &&
        !missing_.accounts.at(listing->did).has_only_written) {
      merge_->optimistic_dids.push_back(listing->did);
    }
  }
  merge_->orders = options_.orders;
  merge_->listings = std::move(listings);
  merge_->began_us = world_.steady_us();
  const std::int64_t cut_us = archive_.latest_plausible_us();
  merge_->step.start(world_, [&merge = *merge_, cut_us](const BackgroundStep::Stop& stop) {
    return merge.compare(cut_us, stop);
  });
  return {};
}

// The deletes come first, so an account in doubt gets none of its records yet.
Result<bool> AccountHistory::admits(const jss::Event& row) {
  const auto found = merge_->listings.find(row.did);
  VARVE_ENSURE(found != merge_->listings.end() && jss::is_commit(row.kind));
  AccountListing& listing = *found->second;
  // The comparison has the collections of all its accounts, and no server lists an invalid one.
  if (listing.is_dropped || !listing.collections->includes(row.collection) ||
      !jss::is_nsid(row.collection) || !filter_.rows().wants_kind(row.kind)) {
    return false;
  }
  VARVE_ASSIGN(const auto change, touched_->get(path_hash(row)));
  VARVE_ASSIGN(const auto end, touched_->get(account_hash(row)));
  if (std::max(change.high, end.high) > listing.after_seq) {
    return false;
  }
  if (is_kind(row.kind, jss::Kind::remove)) {
    return listing.confirms_absence(row);
  }
  return !listing.has_doubts();
}

Result<void> AccountHistory::continue_merge() {
  VARVE_ASSIGN(const bool is_compared, merge_->step.is_done());
  if (!is_compared) {
    return {};
  }
  for (unsigned blocks = 0; blocks < k_blocks_between_chunks && !position_.at_limit(); ++blocks) {
    VARVE_ASSIGN(const auto block, merge_->diff.changes.next());
    if (block.empty()) {
      return finish_merge();
    }
    std::vector<jss::Event> rows;
    for (const jss::Event& row : block) {
      VARVE_ASSIGN(const bool is_admitted, admits(row));
      if (is_admitted) {
        rows.push_back(row);
        ++(jss::is_materialization(row.kind) ? progress_.records : progress_.deletes);
      }
    }
    is_appending_ = true;
    VARVE_TRY(position_.append_listed(rows));
    is_appending_ = false;
  }
  return {};
}

Result<void> AccountHistory::finish_merge() {
  const std::unique_ptr<Merge> merge = std::move(merge_);
  std::vector<std::shared_ptr<AccountListing>> ended;
  Listings done;
  for (const auto& [did, listing] : merge->listings) {
    if (listing->is_dropped) {
      continue;
    }
    if (listing->has_doubts()) {
      hosts_.add(listing);
      continue;
    }
    ended.push_back(listing);
    if (!listing->outcome) {
      continue;
    }
    if (const std::uint64_t overlong = listing->overlong_records(); overlong != 0) {
      counters_.overlong_records += overlong;
      options_.notify(base::format(
          "warning: left out {} of the records of {}, because a key can have at most 255 bytes",
          overlong, did));
    }
    done.emplace(did, listing);
  }
  VARVE_TRY(conclude(ended));
  progress_.accounts += done.size();
  counters_.listed_accounts += done.size();
  next_merge_us_ = rest_after(merge->began_us);
  const auto is_repaired = [&](const jss::IncompleteAccount& one) {
    const auto found = done.find(one.did);
    return found != done.end() && one.sync_seq <= found->second->after_seq &&
           wanted_.collections.without(*found->second->collections).empty();
  };
  return position_.change_note(
      [&](jss::RecordNote& note) { std::erase_if(note.incomplete, is_repaired); });
}

}  // namespace varve::serve
