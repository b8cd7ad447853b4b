// SPDX-License-Identifier: MIT OR Apache-2.0
// Joins a stream that was resumed by time to the rows of the archive.
//
// 1. Seeking. Times differ between hosts, so they cannot show that the rewind was long enough. An
//    event that the archive already has does. Other events are held back until one arrives.
// 2. Merging. The account rule stores or drops each event.
// 3. Past. The stream has had only new events for the length of a rewind. Its seqs, if it has any,
//    can be the cursor again.
//
// The rows of a resync show nothing about the replay's place, because each host has its own.
#pragma once

#include <unordered_map>

#include "jss/codec/block_builder.hpp"
#include "record/record_states.hpp"
#include "record/stream/account_ledger.hpp"
#include "record/stream/resyncs.hpp"

namespace varve::serve {

struct RewindPlan {
  std::int64_t cursor_us = 0;
  bool needs_proof = true;  // false skips step 1: no recorded event can be expected
};

class Overlap {
 public:
  // Appends what the overlap decides.
  class Target {
   public:
    // The event's views last as long as those of the offered event and the overlap.
    virtual Result<void> take_judged(const jss::Event& event, bool is_new) = 0;
    // The last row is this sync. Restates the account's records that are newer.
    virtual Result<void> keep_newer_records(const jss::Event& sync_row) = 0;
    // No host will finish this resync, if it is unfinished.
    virtual Result<void> abandon(const Resync& resync) = 0;
    virtual bool was_cut(std::uint64_t sync_seq) const = 0;

   protected:
    ~Target() = default;
  };

  // The archive's end when the rewind begins.
  struct End {
    std::uint64_t seq = 0;
    std::int64_t time_us = 0;  // through which the rows are complete
    bool is_exact = true;      // the last rows came by seq, so none is missing among them
    bool is_of_this_host = true;
  };

  // The references outlive the object.
  Overlap(RecordedArchive& archive, AccountLedger& ledger, Target& target,
          const RecordOptions& options, RewindPlan plan, End end);

  // Cause::no_overlap if the stream has passed the last row without a repeat, or does not continue
  // as resume() expects.
  Flow<> offer(const jss::Event& event);

  // The event up to which the replay is handled without a jump.
  const std::optional<RowMark>& reached() const { return reached_; }
  // A new connection to the same host begins with that event.
  void resume() { is_resuming_ = true; }
  bool is_resuming() const { return is_resuming_; }

  const RewindPlan& plan() const { return plan_; }
  const End& end() const { return end_; }
  bool is_seeking() const { return phase_ == Phase::seeking || is_resuming_; }
  bool is_past() const { return phase_ == Phase::past; }
  // Whether the replay is still before the archive's end.
  bool is_catching_up() const { return !is_past() && awaited_.has_value(); }
  // The first event that is held back, or that ended the search.
  const std::optional<RowMark>& first_unknown() const { return first_unknown_; }
  // Whether that event is later than the last row, so that no repeat is likely to follow.
  bool began_late() const {
    return !is_resuming_ && first_unknown_ && first_unknown_->time_us > end_.time_us;
  }
  // Whether the archive has, or has superseded, an event that could not end the search.
  bool met_known() const { return met_known_; }

 private:
  enum class Phase : std::uint8_t { seeking, merging, past };

  Flow<> route(const jss::Event& event, const RowMark& mark);
  Result<void> load(std::int64_t time_us);
  Result<AccountFacts> facts_of(const jss::Event& event, const RowMark& mark);
  bool has_replayed_sync(const jss::Event& event, Revision rev) const;
  bool is_resync_row(const jss::Event& event, const AccountFacts& facts);
  Flow<> seek(const jss::Event& event, const RowMark& mark);
  Result<void> abandon_resyncs();
  Result<void> merge(const jss::Event& event, const RowMark& mark);
  bool was_undone(const jss::Event& event, const AccountFacts& facts) const;
  void note_status(const jss::Event& event, const AccountFacts& facts, bool is_new);
  void watch_for_end(const RowMark& mark, bool is_new);

  RecordedArchive& archive_;
  AccountLedger& ledger_;
  Target& target_;
  const RecordOptions& options_;
  RewindPlan plan_;
  End end_;
  Phase phase_;
  bool is_loaded_ = false;
  std::optional<RowMark> reached_;
  bool is_resuming_ = false;
  unsigned since_cursor_ = 0;  // consecutive events at or after the cursor

  std::int64_t first_row_us_ = 0;
  std::int64_t proof_us_ = INT64_MAX;  // a later row does not end the search
  jss::BlockBuilder held_;
  std::optional<RowMark> first_unknown_;
  bool met_known_ = false;
  unsigned late_events_ = 0;  // consecutive unknown events long after the last row

  std::vector<Resync> resyncs_;  // at the archive's end, until they are continued or abandoned
  std::uint64_t first_repeat_seq_ = 0;
  std::int64_t first_repeat_us_ = 0;
  std::uint64_t last_repeat_seq_ = 0;
  // By account: the last sync and the time of the last deletion in this replay.
  std::unordered_map<std::uint64_t, Revision> syncs_;
  std::unordered_map<std::uint64_t, std::int64_t> deletions_;
  // By account: the last row of the statuses that this replay has had.
  struct StatusRow {
    std::uint64_t seq = 0;
    std::int64_t time_us = 0;
  };
  std::unordered_map<std::uint64_t, StatusRow> statuses_;

  std::int64_t latest_us_ = 0;                 // of the archive's rows
  std::optional<std::uint64_t> awaited_ = 0U;  // the content of that row, until it is repeated
  std::int64_t previous_us_ = 0;
  std::int64_t only_new_us_ = 0;  // for how long each event has been new, and later than that row
};

}  // namespace varve::serve
