// SPDX-License-Identifier: MIT OR Apache-2.0
// What a recorder cannot derive from the rows, stored in "varve-record.json" next to the segments.
// The position is the archive's last row; the note only says how to read it. A missing or
// unreadable note counts as an empty one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"
#include "varve/json.hpp"

namespace varve::jss {

// The rows from `first_seq` up to the next range came from one server.
struct SourceRange {
  std::uint64_t first_seq = 0;
  std::string source;
  friend bool operator==(const SourceRange&, const SourceRange&) = default;
};

// An account whose last resync may have been cut off by a change of the server.
struct IncompleteAccount {
  std::string did;
  std::uint64_t sync_seq = 0;
  friend bool operator==(const IncompleteAccount&, const IncompleteAccount&) = default;
};

struct SeqRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  friend bool operator==(const SeqRange&, const SeqRange&) = default;
};

// `ranges` ascend.
bool ranges_include(const std::vector<SeqRange>& ranges, std::uint64_t seq);

// The limits of a fetch; both are inclusive.
struct RefetchTimes {
  std::optional<std::int64_t> since_us = {};
  std::optional<std::int64_t> until_us = {};
  friend bool operator==(const RefetchTimes&, const RefetchTimes&) = default;
};

inline constexpr const char* k_all_accounts = "all";

struct RecordNote {
  std::string source;   // the base address of the server that supplied the last row
  std::string filters;  // a hash of them, to notice a change
  // The current filter's terms, for readers that would wait in vain for other events. Empty: all.
  std::set<std::string> collections;
  std::set<std::string> kinds;
  std::vector<SourceRange> ranges;

  // From this row on, a row's seq is the source's plus `seq_offset`. Absent if the source's seqs
  // cannot serve as a cursor; the recording then resumes by time.
  std::optional<std::uint64_t> exact_from_seq = 0;
  std::int64_t seq_offset = 0;
  // A repair took the note from an older backup, and no row has been recorded by it since.
  bool may_be_outdated = false;

  // Where the archive starts. At most one is set.
  std::optional<std::uint64_t> from_seq;
  std::optional<std::int64_t> from_time_us;

  // A filtered feed had no event between row `quiet_after_seq` and this time.
  std::int64_t quiet_until_us = 0;
  std::uint64_t quiet_after_seq = 0;
  // The stream jumped ahead after this time, so later rows do not show that it is complete.
  std::optional<std::int64_t> jumped_at_us;

  std::vector<IncompleteAccount> incomplete;  // each until its next sync or deletion
  // The accounts whose records are yet to be fetched again: DIDs, or k_all_accounts.
  std::set<std::string> refetch;
  std::map<std::string, RefetchTimes> refetch_times;  // of those that are limited
  // During a backfill, the last seq of the source's archive.
  std::optional<std::uint64_t> backfill_to_seq;

  // The recording reached its source's live end after this row.
  std::optional<std::uint64_t> live_after_seq;
  // The latest rows that say nothing about the position: a fetched history, and all rows from
  // before the recording started over.
  std::vector<SeqRange> unplaced;
  // The latest rows that came from a listing of the account's own server. They have the revision of
  // that listing, which a lagging stream has yet to reach.
  std::vector<SeqRange> listed;
  // The last row that a user's history or refetch has appended, as opposed to a feed's own repair.
  std::uint64_t history_seq = 0;
  bool has_history = false;  // it has ever fetched the records from before its recording began

  // Whether all earlier records are yet to be fetched, without a limit.
  bool refetches_all() const {
    return refetch.contains(k_all_accounts) && !refetch_times.contains(k_all_accounts);
  }
  // A note that was lost begins again at a later row, and says nothing of the earlier ones.
  bool reaches_back_to(std::uint64_t seq) const {
    return !ranges.empty() && ranges.front().first_seq <= seq;
  }
  bool is_unplaced(std::uint64_t seq) const;
  // The seq of the last other row, given the archive's last seq; 0 if there is none.
  std::uint64_t last_placed(std::uint64_t last_seq) const;

  // Drops what the note says about rows after `last_seq`. It is written before its rows, so a
  // crash or a restore can leave it ahead of them.
  void fit_to(std::uint64_t last_seq);
  friend bool operator==(const RecordNote&, const RecordNote&) = default;
};

// The oldest ranges beyond this number are forgotten.
inline constexpr std::size_t k_max_source_ranges = 4096;

// Sets the members "incomplete_accounts", "refetch" and "backfill_to_seq", unless they are empty.
void add_incomplete_accounts(const RecordNote& note, Json& object);

// The recorder's list of the accounts whose own servers have yet to supply their history.
inline constexpr std::string_view k_accounts_note_name = "varve-record-accounts.json";
inline constexpr std::string_view k_accounts_note_schema = "varve.record-accounts/1";
// Sets "missing_accounts" to those that have failed, and "unasked_accounts" to the number of the
// others, unless there are none.
void add_missing_accounts(const io::Directory& directory, Json& object);

Result<RecordNote> read_record_note(const io::Directory& directory);
// The text of a backup's note, with `may_be_outdated` set. Nullopt if it can replace the `damaged`
// text as it is, as when the remains show that both were the same.
std::optional<std::string> marked_as_outdated(std::string_view copied, std::string_view damaged);
// Atomic and durable. The note gets the permissions of the file `segment`.
Result<void> write_record_note(io::Directory& directory, const RecordNote& note,
                               std::string_view segment);

}  // namespace varve::jss
