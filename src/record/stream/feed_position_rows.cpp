// SPDX-License-Identifier: MIT OR Apache-2.0
// How an event becomes a row: whether it is new, its seq, and the resyncs that a rewind repairs.

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "jss/state/tombstones.hpp"
#include "record/stream/feed_position.hpp"

namespace varve::serve {

Flow<> FeedPosition::offer(jss::Event event) {
  resyncs_.mark(event);
  // A server may start a time cursor at the beginning of its active segment (section 19.2).
  if (next_row_ == 1 && !seq_ && options_.from.time_us &&
      event.witnessed_at < options_.from.time_us) {
    return {};
  }
  if (event.seq == 0 && !overlap_) {
    if (has_rows()) {
      return turn(Cause::seqs_unusable);
    }
    begin_overlap({INT64_MIN / 2, false});
  }
  // While the exact cursor is valid again, the overlap lives only for the views in the queue.
  if (overlap_ && !has_rejoined()) {
    overlap_seq_ = event.seq == 0 ? overlap_seq_ : std::max(overlap_seq_.value_or(0), event.seq);
    if (!filter_.rows().wants(event.kind, event.did, event.collection)) {
      VARVE_TRY(take_judged(event, true));
      return {};
    }
    return overlap_->offer(event);
  }
  if (seq_ && event.seq <= *seq_) {
    const std::int64_t latest_us =
        newest_ ? newest_->witnessed_at : anchor_.value_or(RowMark()).time_us;
    if (anchor_ && (event.seq == anchor_->seq ? !anchor_->is_repeated_by(RowMark::of(event))
                                              : is_much_later(event.witnessed_at, latest_us))) {
      return turn(Cause::seqs_unusable);
    }
    ++counters_.repeated;
    return {};
  }
  newest_ = event;
  overlap_seq_ = seq_ = event.seq;
  if (filter_.rows().wants(event.kind, event.did, event.collection)) {
    // A loss or the rows of a history may have taken the event's seq.
    if (skip_lost_seqs() || note_.is_unplaced(next_row_ - 1)) {
      note_.seq_offset =
          std::max(note_.seq_offset, static_cast<std::int64_t>(next_row_ - event.seq));
      note_.exact_from_seq = next_row_;
    }
    ledger_.clear();
    enqueue(event);
  }
  return {};
}

Result<void> FeedPosition::take_judged(const jss::Event& event, bool is_new) {
  if (at_limit()) {
    return {};
  }
  if (event.seq == 0) {
    watch_for_jump(clamped_time(event.witnessed_at), is_new);
  }
  if (!is_new) {
    ++counters_.repeated;
    return {};
  }
  if (!filter_.rows().wants(event.kind, event.did, event.collection)) {
    return {};
  }
  skip_lost_seqs();
  // The archive's seqs keep rising, and keep their distance to the host's where they can.
  const auto needed = static_cast<std::int64_t>(next_row_ - event.seq);
  if (event.seq != 0) {
    note_.seq_offset = host_ == note_.source ? std::max(note_.seq_offset, needed) : needed;
    // Until the stream is past the row that jumped ahead, that row shows no overlap.
    has_jumped_ = has_jumped_ && !overlap_->is_past();
    contiguous_us_ = has_jumped_ ? contiguous_us_ : std::nullopt;
  }
  forget_seqs();
  if (event.seq != 0 && overlap_->is_past()) {
    note_.exact_from_seq = next_row_;
    seq_ = event.seq;
  }
  newest_ = event;
  enqueue(event);
  return ledger_.add(queue_.back());
}

bool FeedPosition::was_cut(std::uint64_t sync_seq) const {
  return std::ranges::count(note_.incomplete, sync_seq, &jss::IncompleteAccount::sync_seq) != 0;
}

// Appends the records that the sync has ended once more. The new rows
// continue the resync, so after a crash it is found open and the rest follows.
Result<void> FeedPosition::restate(const Resync& resync, std::optional<Revision> newer_than) {
  VARVE_TRY(flush());
  const auto append = [&](std::span<const jss::Event> records) -> Result<bool> {
    Result<void> added;
    for (const jss::Event& record : records) {
      if (added && !at_limit() && (!newer_than || revision_of(record.rev) > *newer_than)) {
        skip_lost_seqs();
        jss::Event& row = queue_.emplace_back(record);
        row.seq = next_row_++;
        if (jss::ranges_include(note_.listed, record.seq)) {
          note_listed({row.seq, row.seq});
        }
        row.kind = static_cast<std::uint8_t>(jss::Kind::create_resync);
        row.indexed_at = record.display_time();
        row.witnessed_at = counters_.last_time_us;
        forget_seqs();
        added = ledger_.add(row);
      }
    }
    VARVE_TRY(flush());
    VARVE_TRY(Result<void>(added));
    if (stop_()) {
      return fail(ErrorCode::io, reasons::k_interrupted, "interrupted");
    }
    return true;
  };
  return visit_ended_records(archive_, resync, append);
}

Result<void> FeedPosition::keep_newer_records(const jss::Event& sync_row) {
  return restate({std::string(sync_row.did), next_row_ - 1}, revision_of(sync_row.rev));
}

Result<void> FeedPosition::abandon(const Resync& resync) {
  // Other rows have followed it, so it is in doubt only if it has ended most of the records.
  std::uint64_t ended = 0;
  if (!resync.is_open && resync.rows != 0) {
    VARVE_TRY(visit_ended_records(archive_, resync,
                                  [&](std::span<const jss::Event> records) -> Result<bool> {
                                    ended += records.size();
                                    return ended <= resync.rows;
                                  }));
  }
  if (!resync.is_open && ended <= resync.rows) {
    return {};
  }
  if (!was_cut(resync.seq)) {
    note_.incomplete.push_back({resync.did, resync.seq});
    // A host that resumed by seq would finish the resync without ending the doubt.
    forget_seqs();
    VARVE_TRY(save_note());
    options_.notify(base::format(
        "warning: the resync of {} may be unfinished; `varve info` lists the account as incomplete "
        "until its next resync",
        resync.did));
  }
  if (resync.is_open) {
    VARVE_TRY(restate(resync, std::nullopt));
  }
  return {};
}

// A legacy server lets live events overtake its replay, and often drops the connection then. An
// event is suspect if it comes before the replay has reached the contiguous time, or long after it.
// The second kind is believed when it is repeated after a connection that lasted.
void FeedPosition::watch_for_jump(std::int64_t time_us, bool is_new) {
  const std::int64_t max_step_us = options_.rewind.count() / 2;
  const std::int64_t from_us = contiguous_us_.value_or(time_us);
  const bool is_early = time_us > from_us && replayed_us_ < from_us && !trusts_replay_;
  if (is_early || ((is_new || !trusts_replay_) && time_us > from_us + max_step_us)) {
    if (is_new) {
      has_jumped_ = true;
      note_.jumped_at_us = note_.jumped_at_us.value_or(from_us);
    }
    return;
  }
  replayed_us_ = std::max(replayed_us_, time_us);
  // A step back is followed only where it undoes a jump, so one false time moves nothing.
  if (time_us >= from_us || (time_us < from_us - max_step_us && time_us >= previous_us_)) {
    previous_us_ = std::min(from_us, time_us);
    contiguous_us_ = time_us;
    const std::int64_t last_us =
        queue_.empty() ? counters_.last_time_us.load() : queue_.back().witnessed_at;
    has_jumped_ = has_jumped_ && !is_new && time_us < last_us;
  }
}

void FeedPosition::enqueue(const jss::Event& event) {
  jss::Event& row = queue_.emplace_back(event);
  row.seq = event.seq == 0 ? next_row_ : row_seq(event.seq);
  if (queue_.size() == 1 &&
      (note_.ranges.empty() || note_.source != host_ || note_.ranges.back().source != host_)) {
    counters_.switches += note_.ranges.empty() ? 0 : 1;
    if (note_.ranges.size() >= jss::k_max_source_ranges) {
      note_.ranges.erase(note_.ranges.begin());
    }
    note_.ranges.push_back({row.seq, host_});
    note_.source = host_;
  }
  note_.may_be_outdated = false;
  next_row_ = row.seq + 1;
}

Result<void> FeedPosition::flush() {
  if (newest_) {
    set_anchor(*newest_);
    newest_.reset();
  }
  Result<void> done;
  if (!queue_.empty()) {
    note_.filters = filter_.hash();
    done = save_note();  // before the rows that it explains
    done = done ? archive_.append(queue_) : done;
    for (const jss::Event& row : queue_) {
      if (watcher_ && !note_.is_unplaced(row.seq)) {
        watcher_(row);
      }
      if (!note_.incomplete.empty() && jss::ends_account(row.kind, row.payload)) {
        std::erase_if(note_.incomplete,
                      [&](const jss::IncompleteAccount& one) { return one.did == row.did; });
      }
    }
    done = done ? save_note() : done;  // after the rows that end the doubt
    queue_.clear();
    suspended_.clear();
  }
  return done;
}

Result<void> FeedPosition::commit() {
  VARVE_TRY(flush());
  if (has_rejoined()) {
    overlap_.reset();
  }
  // Saved with the next rows. The delay spares a stream that jumps all the time a write per jump.
  if (note_.jumped_at_us && !has_jumped_ &&
      contiguous_us_.value_or(INT64_MAX) > *note_.jumped_at_us + options_.rewind.count()) {
    note_.jumped_at_us.reset();
  }
  return overlap_ && overlap_->is_past() ? ledger_.shrink() : Result<void>();
}

}  // namespace varve::serve
