// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the archive stands in a host's feed. Decides which events are new, numbers and appends
// them, and keeps the note that lets the next run do the same.
//
// Usually a row's seq is the host's plus a fixed offset, at first 0, so the last row is an exact
// cursor. After a rewind, and always for a host without seqs, an Overlap judges by content instead.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "record/stream/feed_filter.hpp"
#include "record/stream/overlap.hpp"

namespace varve::serve {

// Unless a comment says otherwise, a seq is the host's. Not thread-safe.
class FeedPosition final : private Overlap::Target {
 public:
  // The references outlive the object. Long reads end with an error once `stop` returns true.
  FeedPosition(RecordedArchive& archive, const FeedFilter& filter, const RecordOptions& options,
               RecordCounters& counters, std::function<bool()> stop)
      : archive_(archive),
        filter_(filter),
        options_(options),
        counters_(counters),
        ledger_(archive, note_, options, stop),
        stop_(std::move(stop)) {}
  // Reads the archive's last rows and its note. It must be called first.
  Result<void> load(const std::string& first_host);

  const jss::RecordNote& note() const { return note_; }
  // Rows that say nothing about the position do not count.
  bool has_rows() const { return last_placed() != 0; }
  bool at_limit() const;
  // Suspends an overlap. Later events come from this host.
  void begin_attempt(const std::string& host);

  // The last event that was recorded or filtered out. A host shows its identity by repeating it.
  const std::optional<RowMark>& anchor() const { return anchor_; }
  // Whether a stream of this version has the anchor under the current filter.
  bool expects_anchor(bool legacy) const;
  // The host's feed is handled through this seq. Absent while only a time is known.
  std::optional<std::uint64_t> seq() const { return overlap_ ? overlap_seq_ : seq_; }
  // Where to begin while seq() is absent; nullopt for the live end.
  std::optional<std::int64_t> time() const;
  void advance_to(std::uint64_t through);
  // The archive's seq for one of the host.
  std::uint64_t row_seq(std::uint64_t seq) const {
    return seq + static_cast<std::uint64_t>(note_.seq_offset);
  }
  // Of the rows that have the host's seqs, the last one up to `seq`, or else the first one.
  Result<std::optional<RowMark>> recorded_near(std::uint64_t seq);

  // The time through which the rows are complete, by the clock of the host that supplied them.
  std::int64_t complete_us() const;
  // Whether a stream without seqs has jumped ahead, and no replay has covered the jump yet.
  bool has_jumped() const { return has_jumped_; }
  // After a connection that lasted, the next one is believed: a jump that it repeats was a quiet
  // time, and another host or filter may have no event at the contiguous time.
  void trust_next_replay() { trusts_next_replay_ = true; }
  void begin_overlap(RewindPlan plan);
  // Continues the overlap that this host's last connection left unfinished, if there is one.
  bool resume_overlap();
  // The current overlap has failed, and will not be resumed.
  void give_up_overlap() { is_given_up_ = true; }
  const Overlap* overlap() const { return overlap_.get(); }
  // Whether a rewind may still repeat events that the archive has had.
  bool is_replaying() const { return overlap_ && !overlap_->is_past(); }

  // Remembers when an empty archive joined the live stream, so that a reconnection misses nothing.
  Result<void> start_live(std::int64_t time_us);
  // Remembers that the rows are past the source's download. It is saved with the next rows.
  void reach_live() { note_.live_after_seq = note_.live_after_seq.value_or(next_row_ - 1); }
  // Between these two, `info` calls the recording incomplete. The first is saved with the next
  // rows.
  void begin_backfill(std::uint64_t last_seq) { note_.backfill_to_seq = last_seq; }
  Result<void> end_backfill();
  // Gives up the position, and asks for all accounts again. The rows stay.
  Result<void> start_over();
  // Remembers that the filter has matched nothing between the last row and this time.
  // `ends_resync`: if the last row belongs to a resync, its host has finished that.
  Result<void> set_quiet_until(std::int64_t time_us, bool ends_resync);
  bool ends_in_resync() const {
    return anchor_ && (is_sync(anchor_kind_) || is_kind(anchor_kind_, jss::Kind::create_resync));
  }

  // Queues the event unless it is a repeat or filtered out. Its views must live until commit().
  // Cause::seqs_unusable if the event contradicts the position; causes of Overlap::offer().
  Flow<> offer(jss::Event event);
  Result<void> commit();

  // Appends rows of a history, up to the limit. They take the time of the last row, and leave the
  // position as it is.
  Result<void> append_unplaced(std::span<const jss::Event> rows);
  // The same for rows that a user has asked for, which RecordNote::history_seq then includes.
  Result<void> append_history(std::span<const jss::Event> rows);
  // The same for rows from the accounts' own servers, which a rewind ignores.
  Result<void> append_listed(std::span<const jss::Event> rows);
  // `watcher` sees every other row that is appended from now on. It may be null.
  void watch(std::function<void(const jss::Event&)> watcher) { watcher_ = std::move(watcher); }
  // `change` may touch only the lists of accounts, and `has_history`.
  Result<void> change_note(const std::function<void(jss::RecordNote&)>& change);
  Result<void> save_note();
  // Makes the note name the current filter, even if no row follows.
  Result<void> save_filter();

 private:
  Result<void> take_judged(const jss::Event& event, bool is_new) override;
  Result<void> keep_newer_records(const jss::Event& sync_row) override;
  Result<void> abandon(const Resync& resync) override;
  bool was_cut(std::uint64_t sync_seq) const override;
  Result<void> restate(const Resync& resync, std::optional<Revision> newer_than);
  // Whether an overlap has made the exact cursor valid again.
  bool has_rejoined() const;
  // From now on the recording resumes by time.
  void forget_seqs();
  Result<void> flush();
  void watch_for_jump(std::int64_t time_us, bool is_new);
  void enqueue(const jss::Event& event);
  void set_anchor(const jss::Event& event);
  void reset_start();
  void note_listed(jss::SeqRange rows);
  void forget_old_ranges();
  // Call it before a row gets its seq. Returns whether it has skipped any.
  bool skip_lost_seqs();
  Result<void> load_last_rows();
  std::uint64_t last_placed() const { return note_.last_placed(next_row_ - 1); }

  RecordedArchive& archive_;
  const FeedFilter& filter_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  jss::RecordNote note_;
  AccountLedger ledger_;
  std::function<bool()> stop_;
  std::function<void(const jss::Event&)> watcher_;
  jss::ResyncTracker resyncs_;
  jss::RecordNote stored_note_;
  std::string host_;
  std::uint64_t next_row_ = 1;  // the lowest seq that the archive can take
  std::uint64_t lost_end_ = 0;  // the seq after the archive's own losses, which readers may be past
  std::optional<std::uint64_t> absent_seq_;  // last_placed() at the start, if it was not found

  std::optional<RowMark> anchor_;
  std::uint8_t anchor_kind_ = 0;
  std::string anchor_did_;
  std::string anchor_collection_;
  std::optional<std::uint64_t> seq_;
  std::unique_ptr<Overlap> overlap_;
  std::optional<std::uint64_t> overlap_seq_;
  bool is_given_up_ = false;
  // By host. A row from elsewhere ends them, because it changes what they have compared.
  std::map<std::string, std::unique_ptr<Overlap>> suspended_;

  // Of a stream without seqs: the time up to which it was contiguous, and the one before that.
  std::optional<std::int64_t> contiguous_us_;
  std::int64_t previous_us_ = 0;
  std::int64_t replayed_us_ = INT64_MIN;  // how far this connection has come without a jump
  bool has_jumped_ = false;
  bool trusts_replay_ = false;
  bool trusts_next_replay_ = false;

  std::vector<jss::Event> queue_;
  std::optional<jss::Event> newest_;  // since the last commit; it becomes the anchor
};

}  // namespace varve::serve
