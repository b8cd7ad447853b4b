// SPDX-License-Identifier: MIT OR Apache-2.0
// Gives an archive the records that the accounts' own servers list.
//
// 1. The accounts are noted durably as missing.
// 2. A survey notes the archive's last row, and reads what it has of the accounts that are due. The
//    stream's later rows of those accounts are watched.
// 3. Each account is listed at the pace of its own host (account_listing.hpp).
// 4. A merge compares the complete listings with the archive, as if each were a resync at its
//    revision. It appends the difference, without the sync and without what the stream has touched.
//    A listing that would delete a record goes back to step 3 first, for a confirmation.
// 5. Once the rows are durable, the accounts are no longer missing.
//
// A failed attempt begins again at step 2 after a growing pause. It deletes nothing, but the
// records that it has listed are merged, and the status that it has learned is appended
// (account_status.hpp). An account that writes, and has never been asked, joins at step 1.
// So does one that writes while a reader hides it as deactivated.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "record/accounts/account_listing.hpp"
#include "record/accounts/account_search.hpp"
#include "record/accounts/missing_accounts.hpp"
#include "record/history/history_diff.hpp"
#include "record/stream/feed_position.hpp"

namespace varve::serve {

// Not thread-safe.
class AccountHistory {
 public:
  // All outlive the object. `options.accounts` is set.
  struct Parts {
    RecordWorld& world;
    RecordedArchive& archive;
    FeedPosition& position;
    const FeedFilter& filter;
    const HistoryScope& wanted;
    const RecordOptions& options;
    const RemoteOptions& remote;
    RecordCounters& counters;
  };
  explicit AccountHistory(const Parts& parts);

  // It must be called first. If the list of missing accounts is lost, it asks for a refetch of all.
  Result<void> load();
  // After each change of `wanted`.
  Result<void> follow_filter();
  // Durably adds accounts, for an order if that is not null. Their running attempts begin again.
  // Those of an order, and with `repairs_gap` any, count for keeps_gap_open().
  Result<void> add(const AccountSet& accounts, const NameSet& collections, const RepairOrder* order,
                   bool repairs_gap = false);
  // Whether add() has had this order, also in an earlier run, and nothing was lost since.
  Result<bool> has_taken(const RepairOrder& order) const;
  // Returns whether the order needs no more accounts, and then forgets it if that `fills_gap`.
  // Otherwise the order will come again.
  Result<bool> close_order(const RepairOrder& order, bool fills_gap);
  // The reader of the orders, if it may have records that the archive lacks; otherwise null.
  Result<RepairOrders*> reader_to_compare(bool has_missed_rows) const;

  // Adds the accounts that have written, and were never asked. It never waits. Call it only while
  // no search for accounts is due.
  Result<void> add_writers();
  // Makes add_writers() search the rows again, after `wanted` has lost a collection.
  void forget_writers();
  // Adds some of RepairOrders::take_doubted_accounts(), unless it has just done so.
  void add_doubted();

  // Takes each row that is not from a listing, once it is appended.
  void watch(const jss::Event& row);
  // Takes the next steps, and never waits. Call it only while the stream has caught up. After an
  // error, call cancel().
  Result<void> advance();
  // Drops all running attempts.
  void cancel();
  // Whether each missing account is inactive, or has failed a few times in this run.
  bool is_settled() const { return unsettled_ == 0; }
  bool is_pending() const { return !is_settled() || has_writers() || has_doubted(); }
  // Whether an account that was asked for a gap is still missing.
  bool keeps_gap_open() const;
  bool is_appending() const { return is_appending_; }

 private:
  using Listings = std::map<std::string_view, std::shared_ptr<AccountListing>>;  // by DID

  struct Survey {
    Listings listings;
    std::int64_t began_us = 0;
    BackgroundStep step;
  };
  struct Merge {
    Merge(RecordedArchive& archive, HistoryDiff::Terms terms) : diff(archive, std::move(terms)) {}
    Result<void> compare(std::int64_t cut_us, const BackgroundStep::Stop& stop);
    Result<void> compare_optimistic_rows(const BackgroundStep::Stop& stop);

    Listings listings;
    std::vector<std::string> optimistic_dids;  // those listings may end RecordedAccount::optimistic
    RepairOrders* orders = nullptr;            // set if there are any
    HistoryDiff diff;
    std::int64_t began_us = 0;
    BackgroundStep step;
  };

  struct WriterScan {
    AccountSet found;
    BackgroundStep step;
  };

  void add_accounts(const AccountSet& accounts, const NameSet& collections, bool is_for_gap);
  Result<std::set<std::uint64_t>> keys_of(const RepairOrder& order) const;
  void begin_survey();
  Result<void> continue_survey();
  Result<void> collect_listings();
  void end_attempt(MissingAccount& account);
  void remove_account(const std::string& did);
  std::int64_t rest_after(std::int64_t began_us) const;
  Result<void> save();
  void count();
  void report();

  // account_history_outcome.cpp
  Result<void> conclude(const std::vector<std::shared_ptr<AccountListing>>& listings);
  void note_failure(const AccountListing& listing);

  // account_history_writers.cpp
  bool follows_writers() const;
  bool has_writers() const;
  bool has_doubted() const;
  bool needs_scan() const;
  void add_for_writes(const AccountSet& accounts);
  void watch_writer(std::string_view did);
  Result<bool> scan_for_writers();

  // account_history_merge.cpp
  Result<void> begin_merge();
  Result<void> continue_merge();
  Result<bool> admits(const jss::Event& row);
  Result<void> finish_merge();

  RecordWorld& world_;
  RecordedArchive& archive_;
  FeedPosition& position_;
  const FeedFilter& filter_;
  const HistoryScope& wanted_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  const std::int64_t first_pause_us_;

  MissingAccounts missing_;
  bool is_unsaved_ = false;
  std::size_t attempts_ = 0;   // that are running
  std::size_t unsettled_ = 0;  // accounts, at the last save
  bool compares_reader_ = false;
  // The seq of the stream's last row about each record, and of the last that ended each account.
  std::optional<jss::MaxTable> touched_;
  Result<void> watched_;
  bool is_appending_ = false;

  AccountSet writers_;               // they are not known yet
  bool has_unwatched_rows_ = false;  // of earlier runs, or of writers beyond the limit
  bool has_too_many_writers_ = false;
  std::unique_ptr<WriterScan> writer_scan_;

  // Steady times.
  std::int64_t next_due_us_ = 0;  // no account is due earlier
  std::int64_t next_survey_us_ = 0;
  std::int64_t next_merge_us_ = 0;
  std::int64_t next_save_us_ = 0;
  std::int64_t next_report_us_ = 0;
  std::int64_t next_watch_note_us_ = 0;
  std::int64_t next_doubt_us_ = 0;

  struct Progress {
    bool is_announced = false;
    std::uint64_t accounts = 0;
    std::uint64_t records = 0;
    std::uint64_t deletes = 0;
  };
  Progress progress_;  // since the last summary
  unsigned reported_failures_ = 0;

  BlockSpool spool_;
  ResolvedDids resolved_;
  std::deque<std::shared_ptr<AccountListing>> complete_;  // or with a partial result
  std::unique_ptr<Survey> survey_;
  std::unique_ptr<Merge> merge_;
  HostQueue hosts_;  // last, so that its tasks end first
};

// The error in printable ASCII, and of bounded length.
std::string reason_text(const Error& error);
// "1 account", "2 accounts"
std::string counted_accounts(std::uint64_t count);

}  // namespace varve::serve
