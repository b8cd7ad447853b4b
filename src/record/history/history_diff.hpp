// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows that give an archive the state of a fetched history, computed in bounded memory:
//
// 1. a delete for each recorded record that the server shows to be gone;
// 2. each account's last identity and status, if they are newer than the recorded ones, so that an
//    account is hidden before it has a record;
// 3. a create_resync for each live record that the archive lacks, or has in an older version.
//
// There is no sync among them, and no deletion of an account whose later records are recorded. So
// appending only a part destroys nothing, and the next difference has the rest. A server that
// merely lacks a record is no evidence that it was deleted.
//
// A partial history lacks the server's later rows. There, of a fetched and a recorded row, the one
// with the higher revision counts, or else the later one.
#pragma once

#include "record/history/history_fetch.hpp"
#include "record/history/repair_orders.hpp"
#include "record/history/row_spool.hpp"
#include "record/stream/account_rule.hpp"

namespace varve::serve {

// What a row is about: its record, or for a marker its account and kind.
std::uint64_t subject_hash(const jss::Event& row);
// A key for the fact that the row's account has a record which its deletion must not end.
std::uint64_t survivor_hash(const jss::Event& row);

// The last row about each subject in one log. Takes the rows in order.
class FoldedLog {
 public:
  struct Subject {
    std::uint64_t seq = 0;     // 0: it has no row
    bool is_live = false;      // a record that exists, or a marker
    std::uint64_t value = 0;   // a hash of the record or statement
    Revision rev = {};         // the highest; for a marker, its time
    std::int64_t time_us = 0;  // of its last row, if the log keeps times
    bool lacks_rev = false;    // likewise

    bool is_after(const Subject& other) const;
  };
  struct Account {
    std::uint64_t ended_seq = 0;  // by a sync or a deletion
    std::uint64_t deletion = 0;   // a hash of the last one
    bool is_deleted = false;      // and has not returned
    Revision sync_rev = {};
    Revision download_rev = {};  // of its first commit, if that looks like a download
    Revision newest_rev = {};
    std::int64_t deletion_us = 0;
    std::int64_t sync_us = 0;

    // Whether a sync or a deletion came after this version of a record from another log.
    bool ends(const Subject& record) const;
  };

  FoldedLog(jss::MaxTable table, bool with_times)
      : table_(std::move(table)), keeps_times_(with_times) {}
  // A lagging stream may follow a listed row with older ones, and its revision then ends with it.
  Result<void> add(const jss::Event& row, bool is_listed = false);
  // These two only after the last row.
  Result<Subject> subject_of(const jss::Event& row);
  Result<Account> account_of(const jss::Event& row);

 private:
  jss::MaxTable table_;
  bool keeps_times_;
  bool has_listed_ = false;
  std::uint64_t last_hash_ = 0;  // an account's rows mostly come together
  Account last_account_;
};

// The number of the archive's oldest segment, if it has one.
Result<std::optional<std::uint64_t>> first_segment_of(RecordedArchive& archive);

// Not thread-safe.
class HistoryDiff {
 public:
  struct Terms {
    HistoryScope scope;
    std::uint64_t last_seq = 0;  // later rows of the archive are not compared
    std::vector<jss::IncompleteAccount> incomplete;
    bool is_partial = false;
    // Also append the deletes of records that the archive lacks, which its readers may still have.
    bool adds_deletes = false;
    // The times that one reader has missed. With any, `reader` is asked which older records it has.
    std::vector<TimeSpan> unread = {};
    RepairOrders* reader = nullptr;
    std::vector<jss::SeqRange> unplaced = {};  // as in the note
    std::vector<jss::SeqRange> listed = {};    // likewise
    // The rows are listings from servers that are known not to lag. `reader` is asked if it is set.
    bool is_listing = false;
    // From first_segment_of(), before the spans were planned. They rely on the rows from there on.
    std::optional<std::uint64_t> first_segment = {};
  };

  // `archive` outlives the object.
  HistoryDiff(RecordedArchive& archive, Terms compared)
      : terms(std::move(compared)),
        changes(archive),
        archive_(archive),
        fetched_markers_(archive),
        fetched_commits_(archive),
        fetched_(archive.make_table(), terms.is_partial),
        recorded_(archive.make_table(), terms.is_partial || !terms.unread.empty()),
        survivors_(archive.make_table()) {}

  // Notes the archive's state as it is now, unless that was done. Otherwise compare() does so.
  Result<void> fold_recorded(const std::function<bool()>& stop);
  Result<void> add_fetched(const jss::Event& row);
  // Adds a delete for a record that only a reader has, if the fetch lacks it. The fetch must be a
  // complete listing of its account. Call it after the last add_fetched().
  Result<void> end_unless_known(const std::string& uri, const std::function<bool()>& stop);
  // Sets the results. It ends with an error once `stop` returns true.
  Result<void> compare(const FetchedLog& log, const std::function<bool()>& stop);

  const Terms terms;
  RowSpool changes;
  bool is_plan_outdated = false;  // the fold has failed, because Terms::first_segment has expired
  std::uint64_t fetched = 0;
  std::uint64_t unknown_records = 0;  // recorded ones of which the server says nothing
  std::vector<jss::IncompleteAccount> repaired;

 private:
  Result<void> compare_recorded(const jss::Event& row, const FetchedLog& log);
  Result<void> add_delete(jss::Event record, Revision evidence);
  Result<void> add_missed_end(const jss::Event& row, FoldedLog::Subject theirs);
  Result<void> compare_readers_records(const FetchedLog& log, const std::function<bool()>& stop);
  Result<void> compare_uris(const std::vector<std::string>& uris);
  bool is_unread(const FoldedLog::Subject& ours) const;
  Result<void> compare_marker(const jss::Event& row);
  Result<void> compare_fetched(const jss::Event& row);

  RecordedArchive& archive_;
  RowSpool fetched_markers_;
  RowSpool fetched_commits_;
  FoldedLog fetched_;
  FoldedLog recorded_;
  jss::MaxTable survivors_;  // also marks the records of `cuts_` that compare_recorded() judged
  AccountTimes cuts_;        // the last fetched sync or deletion of each account, for `reader`
  bool has_folded_ = false;
  bool has_unread_row_ = false;                    // strictly within one of Terms::unread
  std::uint64_t first_compared_seq_ = UINT64_MAX;  // earlier rows have expired since the fold
};

}  // namespace varve::serve
