// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/feed_position.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "base/reasons.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::serve {

Result<void> FeedPosition::load(const std::string& first_host) {
  VARVE_ASSIGN(stored_note_, archive_.note());
  note_ = stored_note_;
  note_.fit_to(counters_.last_seq);
  // The stream does not repeat such rows, and only an unfinished fetch continues by itself.
  if (note_.unplaced != stored_note_.unplaced && note_.refetch.empty() &&
      stored_note_.incomplete.empty()) {
    options_.notify(
        "warning: the archive has lost its last rows, including some that a refetch or a history "
        "had added; repeat that with --refetch");
  }
  counters_.incomplete_accounts = note_.incomplete.size();
  next_row_ = counters_.last_seq + 1;
  VARVE_ASSIGN(const auto gaps, archive_.gaps());
  for (const model::Gap& gap : gaps) {
    lost_end_ = std::max(lost_end_, jss::is_own_loss(gap) ? gap.last.value_or(0) + 1 : 0);
  }
  if (!has_rows()) {
    if (!options_.from.empty() && next_row_ == 1) {
      note_.live_after_seq.reset();
      note_.from_seq = options_.from.seq;
      note_.from_time_us = options_.from.time_us;
      note_.quiet_until_us = 0;
    }
    note_.source = first_host;
    note_.filters = filter_.hash();
    reset_start();
    return note_.from_seq || note_.from_time_us ? save_note() : Result<void>();
  }
  VARVE_TRY(load_last_rows());
  if (options_.from.seq <= 1U && options_.from.seq && (note_.from_time_us || note_.from_seq > 1U) &&
      !note_.is_unplaced(1)) {
    options_.notify(
        "--from applies only to an empty archive; --refetch all fetches earlier records");
  }
  if (note_.exact_from_seq) {
    seq_ = last_placed() - static_cast<std::uint64_t>(note_.seq_offset);
  } else if (anchor_) {
    has_jumped_ = note_.jumped_at_us.has_value();
    contiguous_us_ = note_.jumped_at_us.value_or(anchor_->time_us);
  }
  if (!note_.source.empty() && note_.filters != filter_.hash() && !options_.history) {
    options_.notify(
        "warning: the filters differ from those of the last recorded row; they apply only to new "
        "events, unless you pass --history");
  }
  return {};
}

Result<void> FeedPosition::load_last_rows() {
  Predicate placed;
  placed.seq_last = last_placed();
  if (placed.seq_last != counters_.last_seq) {
    // A compaction or retention may since have removed the rows that have the host's seqs.
    placed.seq_first = std::min(note_.exact_from_seq.value_or(0), last_placed());
  }
  absent_seq_ = last_placed() != 0 ? std::optional(last_placed()) : std::nullopt;
  VARVE_TRY(
      archive_.scan(placed, jss::k_max_rows_between_chunks, true, [this](const jss::Event& row) {
        absent_seq_ = absent_seq_ == row.seq ? std::nullopt : absent_seq_;
        if (!anchor_) {
          set_anchor(row);
          anchor_->seq -= static_cast<std::uint64_t>(note_.seq_offset);
        }
        if (!note_.is_unplaced(row.seq)) {
          resyncs_.add(row);
        }
      }));
  return archive_.scan({}, 1, true, [this](const jss::Event& last) {
    counters_.last_time_us = clamped_time(last.witnessed_at);
  });
}

bool FeedPosition::skip_lost_seqs() {
  return std::exchange(next_row_, std::max(next_row_, lost_end_)) < lost_end_;
}

void FeedPosition::reset_start() {
  anchor_.reset();
  seq_.reset();
  if (note_.from_seq) {
    seq_ = std::max<std::uint64_t>(*note_.from_seq, 1) - 1;
  }
}

void FeedPosition::begin_attempt(const std::string& host) {
  VARVE_ASSERT(queue_.empty());
  if (is_replaying() && !is_given_up_ && overlap_->reached()) {
    // Once it has new rows, a stream without seqs needs a new rewind to fill its small jumps.
    const RowMark& reached = *overlap_->reached();
    if (reached.seq != 0 || overlap_->end().seq + 1 == next_row_ ||
        (overlap_->is_catching_up() && reached.time_us < complete_us())) {
      suspended_[host_] = std::move(overlap_);
    }
  }
  overlap_.reset();
  trusts_replay_ = std::exchange(trusts_next_replay_, false);
  if (!has_rows() && host != host_) {
    reset_start();  // the progress through filtered events was in another host's seqs
  }
  host_ = host;
}

void FeedPosition::set_anchor(const jss::Event& event) {
  anchor_ = RowMark::of(event);
  anchor_kind_ = event.kind;
  anchor_did_ = event.did;
  anchor_collection_ = event.collection;
}

bool FeedPosition::expects_anchor(bool legacy) const {
  return anchor_ && filter_.rows().wants(anchor_kind_, anchor_did_, anchor_collection_) &&
         (!legacy || ((jss::k_v1_kinds >> anchor_kind_) & 1) != 0);
}

Result<void> FeedPosition::save_note() {
  if (note_ != stored_note_) {
    VARVE_TRY(archive_.set_note(note_));
    stored_note_ = note_;
    counters_.incomplete_accounts = note_.incomplete.size();
  }
  return {};
}

bool FeedPosition::at_limit() const {
  return options_.limit && counters_.recorded + queue_.size() >= *options_.limit;
}

std::optional<std::int64_t> FeedPosition::time() const {
  if (overlap_) {
    return overlap_->is_resuming() ? overlap_->reached().value_or(RowMark()).time_us
                                   : overlap_->plan().cursor_us;
  }
  if (!note_.from_time_us) {
    return std::nullopt;
  }
  return std::max({*note_.from_time_us, note_.quiet_until_us - options_.rewind.count(),
                   next_row_ == 1 ? options_.from.time_us.value_or(INT64_MIN) : INT64_MIN});
}

void FeedPosition::advance_to(std::uint64_t through) {
  std::optional<std::uint64_t>& seq = overlap_ ? overlap_seq_ : seq_;
  seq = std::max(seq.value_or(0), through);
}

Result<std::optional<RowMark>> FeedPosition::recorded_near(std::uint64_t seq) {
  Predicate rows;
  rows.seq_first = note_.exact_from_seq;
  std::vector<RowMark> found;
  if (static_cast<std::int64_t>(seq) + note_.seq_offset > 0) {
    rows.seq_last = std::max(std::min(row_seq(seq), last_placed()), rows.seq_first.value_or(0));
    VARVE_ASSIGN(found, archive_.marks(rows, 1, true));
    rows.seq_last.reset();
  }
  if (found.empty()) {
    VARVE_ASSIGN(found, archive_.marks(rows, 1, false));
  }
  if (found.empty() || note_.is_unplaced(found.front().seq)) {
    return std::nullopt;
  }
  found.front().seq -= static_cast<std::uint64_t>(note_.seq_offset);
  return found.front();
}

std::int64_t FeedPosition::complete_us() const {
  const std::int64_t last_us = counters_.last_time_us;
  return std::min({last_us, has_jumped_ ? contiguous_us_.value_or(last_us) : last_us,
                   archive_.latest_plausible_us()});
}

void FeedPosition::begin_overlap(RewindPlan plan) {
  VARVE_ASSERT(queue_.empty());
  overlap_seq_.reset();
  replayed_us_ = INT64_MIN;
  is_given_up_ = false;
  const Overlap::End end{next_row_ - 1, complete_us(), note_.exact_from_seq.has_value(),
                         host_ == note_.source};
  Overlap::Target& target = *this;
  overlap_ = std::make_unique<Overlap>(archive_, ledger_, target, options_, plan, end);
}

bool FeedPosition::resume_overlap() {
  auto found = suspended_.extract(host_);
  if (!found) {
    return false;
  }
  overlap_ = std::move(found.mapped());
  overlap_->resume();
  is_given_up_ = false;
  replayed_us_ = INT64_MIN;
  const std::uint64_t reached = overlap_->reached()->seq;
  overlap_seq_ = reached == 0 ? std::nullopt : std::optional(reached - 1);
  return true;
}

bool FeedPosition::has_rejoined() const {
  return overlap_ && overlap_->is_past() && note_.exact_from_seq && seq_ == overlap_seq_;
}

void FeedPosition::forget_seqs() {
  note_.exact_from_seq.reset();
  seq_.reset();
}

Result<void> FeedPosition::start_live(std::int64_t time_us) {
  VARVE_ENSURE(!has_rows());
  note_.from_seq.reset();
  reset_start();
  reach_live();
  note_.from_time_us = time_us;
  return save_note();
}

Result<void> FeedPosition::end_backfill() {
  note_.backfill_to_seq.reset();
  return stored_note_.backfill_to_seq ? save_note() : Result<void>();
}

Result<void> FeedPosition::start_over() {
  VARVE_ENSURE(queue_.empty() && next_row_ > 1);
  note_.unplaced = {{1, next_row_ - 1}};
  note_.fit_to(next_row_ - 1);
  note_.from_seq.reset();
  note_.from_time_us.reset();
  note_.quiet_until_us = 0;
  note_.refetch = {jss::k_all_accounts};
  note_.refetch_times.clear();
  overlap_.reset();
  suspended_.clear();
  ledger_.clear();
  has_jumped_ = false;
  contiguous_us_.reset();
  reset_start();
  return save_note();
}

Result<void> FeedPosition::change_note(const std::function<void(jss::RecordNote&)>& change) {
  change(note_);
  return save_note();
}

Result<void> FeedPosition::append_unplaced(std::span<const jss::Event> rows) {
  constexpr std::size_t k_max_unplaced_ranges = 256;  // no rewind reaches further back in practice
  VARVE_ENSURE(queue_.empty());
  if (rows.empty() || at_limit()) {
    return {};
  }
  std::int64_t time_us =
      has_rows() ? counters_.last_time_us.load()
                 : time().value_or(archive_.latest_plausible_us() - options_.rewind.count());
  // Where damage hides the last rows, these would precede their own events, and expire too early.
  if (time_us == 0 || absent_seq_ == last_placed()) {
    time_us = std::max(time_us, std::ranges::max(rows, {}, &jss::Event::witnessed_at).witnessed_at);
  }
  if (!note_.is_unplaced(next_row_ - 1)) {
    if (note_.unplaced.size() >= k_max_unplaced_ranges) {
      note_.unplaced.erase(note_.unplaced.begin());
    }
    note_.unplaced.push_back({next_row_, next_row_});
  }
  skip_lost_seqs();
  Result<void> added;
  for (auto next = rows.begin(); next != rows.end() && !at_limit() && added; ++next) {
    jss::Event& row = queue_.emplace_back(*next);
    note_.unplaced.back().last = row.seq = next_row_++;
    row.indexed_at = next->display_time();
    row.witnessed_at = time_us;
    added = ledger_.add(row);
  }
  counters_.restated += queue_.size();
  VARVE_TRY(flush());
  return added;
}

Result<void> FeedPosition::set_quiet_until(std::int64_t time_us, bool ends_resync) {
  note_.quiet_until_us = time_us;
  const bool has_ended =
      ends_resync || !ends_in_resync() || !has_rows() || note_.quiet_after_seq == last_placed();
  note_.quiet_after_seq = last_placed() - (has_ended ? 0 : 1);
  return save_note();
}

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
    options_.notify(fmt::format(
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
