// SPDX-License-Identifier: MIT OR Apache-2.0
// Which accounts are missing, and when each has its next attempt.
#include "record/accounts/account_history.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"

namespace varve::serve {

namespace {

// Surveys, merges and saves cost as much for few accounts as for many, so each rests this many
// times as long as it took.
constexpr std::int64_t k_rest_factor = 3;
constexpr std::int64_t k_max_rest_us = in_us(std::chrono::minutes(10));
constexpr std::int64_t k_progress_interval_us = in_us(std::chrono::seconds(10));
constexpr std::size_t k_max_filtered_survey = 1000;  // more accounts would rule out no block
// Of all listings. One may take half, which is also the limit of its answers.
constexpr std::uint64_t k_max_listing_scratch_bytes = std::uint64_t{16} << 30;

Result<void> survey_reader(
    RepairOrders& reader,
    const std::map<std::string_view, std::shared_ptr<AccountListing>>& listings,
    const BackgroundStep::Stop& stop) {
  std::vector<std::string> dids;
  dids.reserve(listings.size());
  for (const auto& [did, listing] : listings) {
    dids.emplace_back(did);
  }
  VARVE_ASSIGN(const auto known, reader.read_accounts(dids, stop));
  for (const ReadAccount& account : known) {
    listings.at(account.did)->add_read(account);
  }
  return {};
}

// Changes sets of collections, so that the accounts which have shared one still do.
class SharedSetChange {
 public:
  using Set = std::shared_ptr<const NameSet>;
  explicit SharedSetChange(std::function<void(NameSet&)> change) : change_(std::move(change)) {}

  Set of(const Set& before) {
    Set& after = changed_[before];
    if (!after) {
      NameSet names = before ? *before : NameSet();
      change_(names);
      after = std::make_shared<const NameSet>(std::move(names));
    }
    return after;
  }

 private:
  std::function<void(NameSet&)> change_;
  std::map<Set, Set> changed_;
};

}  // namespace

std::string counted_accounts(std::uint64_t count) {
  return base::format("{} account{}", count, count == 1 ? "" : "s");
}

AccountHistory::AccountHistory(const Parts& parts)
    : world_(parts.world),
      archive_(parts.archive),
      position_(parts.position),
      filter_(parts.filter),
      wanted_(parts.wanted),
      options_(parts.options),
      counters_(parts.counters),
      first_pause_us_(in_us(parts.remote.first_pause)),
      spool_(archive_, k_max_listing_scratch_bytes),
      hosts_(world_, *options_.accounts, parts.remote) {}

Result<void> AccountHistory::load() {
  VARVE_ASSIGN(const std::string text, archive_.read_file(jss::k_accounts_note_name));
  if (auto stored = MissingAccounts::parse(text, counters_.last_seq)) {
    missing_ = *std::move(stored);
  } else if (!text.empty() || !position_.note().listed.empty()) {
    options_.notify(base::format(
        "warning: {} is lost, damaged or ahead of the archive, so all accounts are asked again",
        jss::k_accounts_note_name));
    VARVE_TRY(position_.change_note([](jss::RecordNote& note) {
      note.refetch.insert(jss::k_all_accounts);
      note.refetch_times.erase(jss::k_all_accounts);
    }));
    is_unsaved_ = true;
  }
  // An earlier release did not note whom it had asked. Each account is asked at its next write.
  missing_.watched_seq =
      std::min(missing_.watched_seq.value_or(UINT64_MAX), counters_.last_seq.load());
  has_unwatched_rows_ = *missing_.watched_seq < counters_.last_seq;
  for (const std::string& did : missing_.known) {
    if (!missing_.accounts.contains(did)) {
      resolved_.add(did);
    }
  }
  VARVE_TRY(follow_filter());
  if (const std::size_t awaited = missing_.count_awaited(); awaited != 0) {
    options_.notify("continuing the history of " + counted_accounts(awaited));
    progress_.is_announced = true;
    next_report_us_ = world_.steady_us() + k_progress_interval_us;
  }
  return {};
}

Result<void> AccountHistory::follow_filter() {
  SharedSetChange narrowed([this](NameSet& names) { names.narrow(wanted_.collections); });
  std::vector<std::string> unwanted;
  for (auto& [did, account] : missing_.accounts) {
    account.collections = narrowed.of(account.collections);
    if (account.collections->empty() || !wanted_.accounts.includes(did)) {
      unwanted.push_back(did);
    }
  }
  std::erase_if(missing_.known,
                [this](const std::string& did) { return !wanted_.accounts.includes(did); });
  for (const std::string& did : unwanted) {
    remove_account(did);
  }
  return save();
}

void AccountHistory::add_accounts(const AccountSet& accounts, const NameSet& collections,
                                  bool is_for_gap) {
  SharedSetChange widened([&](NameSet& names) { names.add(collections); });
  for (const std::string& did : accounts) {
    MissingAccount& account = missing_.accounts[did];
    end_attempt(account);
    account.collections = widened.of(account.collections);
    account.keeps_gap_open |= is_for_gap;
    account.is_forgotten = account.has_only_written = false;
    account.failures = 0;
    account.due_us = 0;
  }
  if (wanted_.collections.without(collections).empty()) {
    missing_.known.insert(accounts.begin(), accounts.end());
  } else {
    // The others may have records of an added collection, although the relay omits them.
    std::erase_if(missing_.known, [&](const std::string& did) { return !accounts.contains(did); });
  }
  is_unsaved_ = true;
  next_due_us_ = 0;
}

Result<void> AccountHistory::add(const AccountSet& accounts, const NameSet& collections,
                                 const RepairOrder* order, bool repairs_gap) {
  if (order != nullptr) {
    VARVE_ASSIGN(missing_.order, keys_of(*order));
    for (const TimeSpan& span : order->unread) {
      if (std::ranges::count(missing_.unread, span) == 0) {
        missing_.unread.push_back(span);
      }
    }
  }
  add_accounts(accounts, collections, order != nullptr || repairs_gap);
  options_.notify(base::format("asking the servers of {} for the history of {}",
                               counted_accounts(accounts.size()),
                               names_text(collections, "collections")));
  progress_.is_announced = true;
  next_report_us_ = world_.steady_us() + k_progress_interval_us;
  return follow_filter();
}

// A new loss may have taken listed rows, and still have the span of an earlier one.
Result<std::set<std::uint64_t>> AccountHistory::keys_of(const RepairOrder& order) const {
  VARVE_ASSIGN(const auto listed, archive_.gaps());
  std::string gaps;  // without their states
  for (const model::Gap& gap : listed) {
    gaps += gap.json().text() + '\n';
  }
  // The listings for an order have only the collections that were wanted then.
  gaps += names_json(wanted_.collections).text();
  const std::uint64_t losses = base::xxh3_64(base::as_bytes(gaps));
  std::set<std::uint64_t> keys;
  // After a start, a gap may be ordered before the reader has reported it. Those keys are a subset.
  const auto add_keys = [&](const std::vector<TimeSpan>& spans, std::string_view kind) {
    for (const TimeSpan& span : spans) {
      const std::string key =
          base::format("{} {} {} {}", losses, span.since_us, span.until_us, kind);
      keys.insert(base::xxh3_64(base::as_bytes(key)));
    }
  };
  add_keys(order.spans, "lost");
  add_keys(order.unread, "unread");
  return keys;
}

Result<bool> AccountHistory::has_taken(const RepairOrder& order) const {
  VARVE_ASSIGN(const auto keys, keys_of(order));
  return !keys.empty() && std::ranges::includes(missing_.order, keys);
}

bool AccountHistory::keeps_gap_open() const {
  return std::ranges::any_of(missing_.accounts,
                             [](const auto& one) { return one.second.keeps_gap_open; });
}

Result<bool> AccountHistory::close_order(const RepairOrder& order, bool fills_gap) {
  if (keeps_gap_open()) {
    return false;
  }
  VARVE_ASSIGN(const auto keys, keys_of(order));
  // After a start, the reader may have yet to order the rest of what these listings were for.
  const bool awaits_reader = order.unread.empty() && keys.size() < missing_.order.size();
  if (fills_gap && !awaits_reader) {
    missing_.order.clear();
  }
  is_unsaved_ = true;
  VARVE_TRY(save());
  return true;
}

Result<RepairOrders*> AccountHistory::reader_to_compare(bool has_missed_rows) const {
  if (options_.orders == nullptr || has_missed_rows || !missing_.unread.empty() ||
      !options_.keep.empty()) {
    return options_.orders;
  }
  VARVE_ASSIGN(const bool has_lost, has_lost_rows(archive_));
  return has_lost ? options_.orders : nullptr;
}

void AccountHistory::end_attempt(MissingAccount& account) {
  if (!account.listing) {
    return;
  }
  std::exchange(account.listing, nullptr)->is_dropped = true;
  VARVE_ASSERT(attempts_ != 0);
  if (--attempts_ == 0) {
    touched_.reset();
    watched_ = {};
  }
}

void AccountHistory::remove_account(const std::string& did) {
  const auto found = missing_.accounts.find(did);
  end_attempt(found->second);
  missing_.accounts.erase(found);
  is_unsaved_ = true;
}

void AccountHistory::cancel() {
  survey_.reset();
  merge_.reset();
  complete_.clear();
  is_appending_ = false;
  for (auto& [did, account] : missing_.accounts) {
    end_attempt(account);
  }
  next_due_us_ = 0;
}

Result<void> AccountHistory::advance() {
  VARVE_TRY(Result<void>(watched_));
  const std::int64_t now_us = world_.steady_us();
  if (survey_) {
    VARVE_TRY(continue_survey());
  } else if (now_us >= next_due_us_ && now_us >= next_survey_us_) {
    VARVE_ASSIGN(const RepairOrders* const reader, reader_to_compare(false));
    compares_reader_ = reader != nullptr;
    begin_survey();
  }
  VARVE_TRY(collect_listings());
  if (merge_) {
    VARVE_TRY(continue_merge());
  }
  if (!merge_) {
    VARVE_TRY(begin_merge());
  }
  if (is_unsaved_ && (attempts_ == 0 || now_us >= next_save_us_)) {
    VARVE_TRY(save());
  }
  report();
  return {};
}

void AccountHistory::begin_survey() {
  auto survey = std::make_unique<Survey>();
  survey->began_us = world_.steady_us();
  next_due_us_ = INT64_MAX;
  for (auto& [did, account] : missing_.accounts) {
    if (account.listing) {
      continue;
    }
    if (account.due_us > survey->began_us) {
      next_due_us_ = std::min(next_due_us_, account.due_us);
      continue;
    }
    account.has_news = false;
    account.listing = std::make_shared<AccountListing>(
        AccountListing::Parts{*options_.accounts, archive_, spool_, resolved_}, did,
        account.collections, counters_.last_seq);
    ++attempts_;
    survey->listings.emplace(account.listing->did, account.listing);
  }
  if (survey->listings.empty()) {
    return;
  }
  if (!touched_) {
    touched_.emplace(archive_.make_table());
  }
  Predicate rows;
  rows.seq_last = counters_.last_seq;
  if (survey->listings.size() <= k_max_filtered_survey) {
    for (const auto& [did, listing] : survey->listings) {
      rows.terms.push_back({"did", listing->did});
    }
  }
  const auto take = [&listings = survey->listings](const jss::Event& row) {
    if (const auto found = listings.find(row.did); found != listings.end()) {
      found->second->add_recorded(row);
    }
    return Result<void>();
  };
  survey_ = std::move(survey);
  // An archive that replaces a lost one lists its accounts before any order tells it of that loss.
  RepairOrders* const reader = options_.orders;
  survey_->step.start(world_,
                      [this, rows, take, reader, &listings = survey_->listings](
                          const BackgroundStep::Stop& stop) -> Result<void> {
                        if (reader != nullptr) {
                          VARVE_TRY(survey_reader(*reader, listings, stop));
                        }
                        return archive_.read(rows, each_row_until(stop, take));
                      });
}

Result<void> AccountHistory::continue_survey() {
  VARVE_ASSIGN(const bool is_done, survey_->step.is_done());
  if (!is_done) {
    return {};
  }
  // The order changes with each attempt, or a few accounts on which a host hangs could always make
  // it seem dead to the others.
  std::multimap<std::uint64_t, std::shared_ptr<AccountListing>> shuffled;
  for (const auto& [did, listing] : survey_->listings) {
    if (listing->is_dropped) {
      continue;
    }
    if (listing->recorded().is_deleted && compares_reader_) {
      complete_.push_back(listing);  // empty, for a reader that has missed the deletion
    } else if (listing->recorded().is_deleted) {
      remove_account(listing->did);
    } else {
      shuffled.emplace(jss::combined_hash(base::xxh3_64(base::as_bytes(did)),
                                          missing_.accounts.at(listing->did).failures),
                       listing);
    }
  }
  for (const auto& [place, listing] : shuffled) {
    hosts_.add(listing);
  }
  next_survey_us_ = rest_after(survey_->began_us);
  survey_.reset();
  return {};
}

Result<void> AccountHistory::collect_listings() {
  VARVE_ASSIGN(const auto ended, hosts_.poll());
  std::vector<std::shared_ptr<AccountListing>> failed;
  for (const auto& inquiry : ended) {
    auto listing = std::static_pointer_cast<AccountListing>(inquiry);
    if (listing->is_dropped) {
      continue;
    }
    if (listing->outcome || listing->has_partial_result()) {
      complete_.push_back(std::move(listing));
    } else {
      failed.push_back(std::move(listing));
    }
  }
  return conclude(failed);
}

std::int64_t AccountHistory::rest_after(std::int64_t began_us) const {
  const std::int64_t now_us = world_.steady_us();
  return now_us + std::min(k_rest_factor * (now_us - began_us), k_max_rest_us);
}

Result<void> AccountHistory::save() {
  if (missing_.count_awaited() == 0) {
    missing_.unread.clear();
  }
  if (is_unsaved_) {
    const std::int64_t began_us = world_.steady_us();
    if (follows_writers() && writers_.empty() && !has_unwatched_rows_) {
      missing_.watched_seq = counters_.last_seq;
    }
    const std::uint64_t seq = std::min(position_.note().history_seq, counters_.last_seq.load());
    VARVE_TRY(archive_.write_file(jss::k_accounts_note_name, missing_.text(seq)));
    is_unsaved_ = false;
    next_save_us_ = rest_after(began_us) + first_pause_us_;
  }
  count();
  return {};
}

void AccountHistory::count() {
  std::uint64_t failed = 0;
  unsettled_ = 0;
  for (const auto& [did, account] : missing_.accounts) {
    unsettled_ += account.failures < k_attempts_until_settled ? 1 : 0;
    failed += !account.reason.empty() && !account.is_inactive ? 1U : 0U;
  }
  counters_.missing_accounts = missing_.accounts.size();
  counters_.failed_accounts = failed;
}

void AccountHistory::report() {
  if (!progress_.is_announced && progress_.accounts == 0) {
    return;
  }
  const std::size_t missing = missing_.accounts.size();
  if (!is_pending() && !is_unsaved_) {
    const Progress done = std::exchange(progress_, {});
    options_.notify(base::format(
        "fetched the history of {}: added {} record{} and deleted {}{}",
        counted_accounts(done.accounts), done.records, done.records == 1 ? "" : "s", done.deletes,
        missing == 0 ? "" : "; `varve info` lists " + counted_accounts(missing) + " as missing"));
  } else if (progress_.is_announced && world_.steady_us() >= next_report_us_) {
    options_.notify(base::format("history: {} of {} listed", progress_.accounts,
                                 counted_accounts(progress_.accounts + missing)));
    next_report_us_ = world_.steady_us() + k_progress_interval_us;
  }
}

}  // namespace varve::serve
