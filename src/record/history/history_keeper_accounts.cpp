// SPDX-License-Identifier: MIT OR Apache-2.0
// Hands the keeper's work to the accounts' own servers. It counts as done once its accounts are
// durably missing, but an order is answered only after each has had its attempts.
#include <algorithm>
#include <utility>

#include "record/accounts/account_history.hpp"
#include "record/history/history_keeper.hpp"

namespace varve::serve {

Result<void> HistoryKeeper::load_accounts(const RemoteOptions& remote) {
  VARVE_ASSIGN(const std::string text, archive_.read_file(jss::k_accounts_note_name));
  const auto missing = MissingAccounts::parse(text, counters_.last_seq);
  if (options_.accounts) {
    // A collection can still be recorded although no account is asked for it, as after a rollback.
    // Its missing accounts are about to be forgotten, so its history no longer counts as complete.
    if (missing && missing->awaits_other_than(wanted_.collections)) {
      HistoryScope complete = covered_;
      complete.collections.narrow(wanted_.collections);
      VARVE_TRY(set_covered(std::move(complete)));
    }
    accounts_ = std::make_unique<AccountHistory>(AccountHistory::Parts{
        world_, archive_, position_, filter_, wanted_, options_, remote, counters_});
    return accounts_->load();
  }
  if (missing && missing->count_awaited() != 0) {
    options_.notify("warning: the history of " + counted_accounts(missing->count_awaited()) +
                    " is still missing; pass " +
                    (options_.orders != nullptr ? "--history" : "--history-from accounts") +
                    " to continue it");
  }
  return {};
}

Result<void> HistoryKeeper::begin_search(const RecordHost& host, Work work) {
  VARVE_ASSIGN(RepairOrders* const reader,
               accounts_->reader_to_compare(work.is_order && !order_.unread.empty()));
  if (work.adds) {
    VARVE_TRY(
        position_.change_note([](jss::RecordNote& note) { note.refetch.insert(k_added_scope); }));
  }
  search_ = std::make_unique<AccountSearch>(
      world_, archive_, *options_.accounts, host.subscriber.remote(),
      AccountSearch::Terms{work.scope, wanted_.collections, reader});
  searched_ = std::move(work);
  return {};
}

// The gaps that a server has left. A feed closes its gaps through orders instead.
Result<std::vector<std::string>> HistoryKeeper::gaps_repaired_by(const Work& work) {
  std::vector<std::string> ids;
  if (options_.orders != nullptr || has_narrowed_filter_ ||
      !work.refetched.contains(jss::k_all_accounts) || !work.scope.covers(recorded_)) {
    return ids;
  }
  VARVE_ASSIGN(const auto gaps, archive_.gaps());
  for (const model::Gap& gap : gaps) {
    if (!gap.source.empty() && gap.state == model::Gap::State::open) {
      ids.push_back(gap.id());
    }
  }
  return ids;
}

Result<void> HistoryKeeper::continue_search() {
  VARVE_ASSIGN(const auto found, search_->poll());
  if (!found) {
    return {};
  }
  VARVE_ASSIGN(auto gaps, gaps_repaired_by(searched_));
  VARVE_TRY(accounts_->add(*found, searched_.scope.collections,
                           searched_.is_order ? &order_ : nullptr, !gaps.empty()));
  if (!gaps.empty()) {
    listed_gaps_ = std::move(gaps);
  }
  search_.reset();
  search_failures_ = 0;
  if (searched_.is_order) {
    is_order_listed_ = true;
    return {};
  }
  if (searched_.widens_coverage) {
    VARVE_TRY(widen_coverage(searched_.scope));
  } else if (options_.history) {
    repaired_seq_ = searched_.last_seq;
  }
  return position_.change_note([this](jss::RecordNote& note) {
    note.has_history = note.has_history || searched_.widens_coverage;
    forget_refetches(note, searched_.refetched);
  });
}

Result<void> HistoryKeeper::find_accounts(const RecordHost& host) {
  if (search_) {
    return continue_search();
  }
  if (unfilled_ && !is_order_listed_) {
    VARVE_ASSIGN(is_order_listed_, accounts_->has_taken(order_));
    if (!is_order_listed_) {
      return begin_search(host, {.scope = wanted_, .refetched = {}, .is_order = true});
    }
  }
  if (has_due_work()) {
    return begin_search(host, choose_work());
  }
  // A steady flow of them would keep the order from ending.
  if (unfilled_) {
    return {};
  }
  accounts_->add_doubted();
  return accounts_->add_writers();
}

// After a search that has found too many accounts. Nobody has asked for the history of a type that
// a deployment has added, so it must not stop the feed. The next start tries it again.
Result<bool> HistoryKeeper::omit_popular_collection() {
  const NameSet added = wanted_.collections.without(covered_.collections);
  const bool is_first_start = covered_.empty() && !options_.has_listed_before;
  if (options_.listed_collections.empty() || is_first_start || added.names.empty()) {
    return false;
  }
  too_popular_.names.insert(search_->most_popular(added));
  search_.reset();
  VARVE_TRY(follow_filter());
  accounts_->forget_writers();
  VARVE_TRY(position_.change_note([this](jss::RecordNote& note) { forget_refetches(note, {}); }));
  return true;
}

Flow<> HistoryKeeper::retry_search(const RecordHost& host, Error error) {
  if (search_ && error.reason == k_max_accounts_reason) {
    VARVE_ASSIGN(const bool has_omitted, omit_popular_collection());
    if (has_omitted) {
      return {};
    }
  }
  const bool was_order = search_ && searched_.is_order;
  const bool is_usage = search_ && error.code == ErrorCode::invalid_argument;
  search_.reset();
  const bool gives_up = ++search_failures_ >= k_max_history_failures || !is_transient(error);
  if (gives_up && was_order) {
    options_.notify(
        "warning: the accounts cannot be asked for a missing time, which stays a gap: " +
        error.text());
    search_failures_ = 0;
    VARVE_TRY(answer_order(unfilled_.value_or(RepairResult{.complete_since_us = INT64_MAX})));
    return {};
  }
  error.message = "the history cannot be fetched: " + error.message;
  if (is_usage) {
    // The request is refused, so a later run without it must not fail too.
    VARVE_TRY(position_.change_note([this](jss::RecordNote& note) {
      note.refetch.erase(k_added_scope);
      if (!options_.refetch.empty()) {
        forget_refetches(note, searched_.refetched);
      }
    }));
  }
  if (is_usage || (gives_up && options_.ends_by_itself())) {
    return turn(Cause::fatal, std::move(error));
  }
  search_not_before_us_ = world_.steady_us() + retry_pause_us(host, search_failures_);
  options_.notify("warning: " + error.text() + "; retrying");
  return {};
}

Result<void> HistoryKeeper::finish_listed_order() {
  VARVE_ASSIGN(const bool is_complete, accounts_->close_order(order_, wanted_ == recorded_));
  RepairResult result = *unfilled_;
  if (is_complete && wanted_ != recorded_) {
    options_.notify("warning: a missing time stays a gap for " +
                    names_text(recorded_.collections.without(wanted_.collections), "collections") +
                    ", for which only --history asks the accounts; to give up, run the command "
                    "once with --accept-gaps --catch-up");
  } else if (is_complete) {
    result.complete_since_us = INT64_MIN;
    result.was_listed = true;
  } else {
    options_.notify("warning: a missing time stays a gap until the missing accounts are listed");
  }
  return answer_order(result);
}

Flow<> HistoryKeeper::advance_accounts(const RecordHost& host) {
  if (world_.steady_us() >= search_not_before_us_) {
    if (Result<void> found = find_accounts(host); !found) {
      VARVE_TRY(retry_search(host, std::move(found).error()));
    }
  }
  const std::uint64_t listed_before = counters_.listed_accounts;
  if (Result<void> done = accounts_->advance(); !done) {
    const bool was_appending = accounts_->is_appending();
    accounts_->cancel();
    if (was_appending) {
      return std::unexpected(std::move(done).error());  // a rewind may have lost its index
    }
    return retry(host, std::move(done).error());
  }
  if (counters_.listed_accounts != listed_before) {
    failures_ = 0;
  }
  if (unfilled_ && is_order_listed_ && accounts_->is_settled()) {
    VARVE_TRY(finish_listed_order());
  }
  if (!listed_gaps_.empty() && accounts_->is_settled() && !accounts_->keeps_gap_open()) {
    VARVE_TRY(archive_.mark_refetched(std::exchange(listed_gaps_, {})));
  }
  counters_.history_pending = is_pending() ? 1 : 0;
  return {};
}

}  // namespace varve::serve
