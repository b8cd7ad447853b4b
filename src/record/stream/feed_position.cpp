// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/feed_position.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"

namespace varve::serve {

namespace {

// A reader may have had the rows that a refetch had added for a gap. Only a further gap tells it
// that the archive no longer has them. The note is the evidence for an unfinished refetch, and for
// the gaps that release 0.9 has closed.
bool has_lost_repair_of(std::span<const model::Gap> gaps, const jss::RecordNote& stored,
                        std::uint64_t last_seq) {
  // These continue by themselves, and a crash can leave their note ahead of their rows.
  const bool may_be_unfinished =
      !stored.refetch.empty() || !stored.incomplete.empty() || !stored.listed.empty();
  const auto is_lasting = [](const model::Gap& gap) {
    return gap.last || !gap.source.empty() || gap.state == model::Gap::State::refetched;
  };
  return stored.history_seq > last_seq && !may_be_unfinished &&
         std::ranges::any_of(gaps, is_lasting);
}

}  // namespace

Result<void> FeedPosition::load(const std::string& first_host) {
  VARVE_ASSIGN(const std::string text, archive_.read_file(jss::k_record_note_name));
  if (!text.empty() && jss::is_damaged_note(text)) {
    options_.notify("warning: " + std::string(jss::k_record_note_name) +
                    " is damaged, so the recorder begins a new one, and may fetch events again or "
                    "report a gap");
  }
  VARVE_ASSIGN(stored_note_, archive_.note());
  note_ = stored_note_;
  note_.fit_to(counters_.last_seq);
  // The stream does not repeat such rows, and only an unfinished fetch continues by itself.
  // Whoever gives orders repeats those too.
  const bool were_ordered =
      options_.orders != nullptr && note_.history_seq == stored_note_.history_seq;
  if (note_.unplaced != stored_note_.unplaced && note_.refetch.empty() &&
      stored_note_.incomplete.empty() && !were_ordered) {
    options_.notify(
        "warning: the archive has lost its last rows, including some that a refetch or a history "
        "had added; repeat that with --refetch");
  }
  counters_.incomplete_accounts = note_.incomplete.size();
  note_.collections.clear();
  note_.kinds.clear();
  for (const FilterTerm& term : options_.filters) {
    if (term.name != "did") {
      (term.name == "kind" ? note_.kinds : note_.collections).insert(term.value);
    }
  }
  counters_.history_seq = note_.history_seq;
  next_row_ = counters_.last_seq + 1;
  VARVE_ASSIGN(const auto gaps, archive_.gaps());
  for (const model::Gap& gap : gaps) {
    lost_end_ = std::max(lost_end_, jss::is_own_loss(gap) ? gap.last.value_or(0) + 1 : 0);
  }
  const bool reopens = std::ranges::any_of(
      gaps, [this](const model::Gap& gap) { return gap.refetched_seq > counters_.last_seq; });
  if (has_rows()) {
    VARVE_TRY(load_last_rows());
  }
  if (const std::int64_t end_us = counters_.last_time_us;
      has_rows() && end_us != 0 && options_.orders == nullptr &&
      (reopens || has_lost_repair_of(gaps, stored_note_, counters_.last_seq))) {
    VARVE_TRY(archive_.record_gap({.since_us = end_us,
                                   .until_us = end_us,
                                   .cause = "the archive has lost rows that a refetch had added",
                                   .source = first_host,
                                   .listed_origin = model::Gap::Origin::lost_refetch}));
  }
  if (reopens) {
    options_.notify("warning: the archive has lost rows of a refetch, so its gaps are open again");
    VARVE_TRY(archive_.reopen_lost_refetches());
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
  if (options_.from.seq <= 1U && options_.from.seq && (note_.from_time_us || note_.from_seq > 1U) &&
      !note_.is_unplaced(1)) {
    const bool can_refetch = options_.orders == nullptr;  // a feed would need --history too
    options_.notify(std::string("--from applies only to an empty archive") +
                    (can_refetch ? "; --refetch all fetches earlier records" : ""));
  }
  if (note_.exact_from_seq) {
    seq_ = last_placed() - static_cast<std::uint64_t>(note_.seq_offset);
  } else if (anchor_) {
    has_jumped_ = note_.jumped_at_us.has_value();
    contiguous_us_ = note_.jumped_at_us.value_or(anchor_->time_us);
  }
  if (!note_.source.empty() && note_.filters != filter_.hash() && !options_.history &&
      options_.orders == nullptr) {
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

Result<void> FeedPosition::save_filter() {
  if (note_.collections == stored_note_.collections && note_.kinds == stored_note_.kinds) {
    return {};
  }
  return save_note();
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

// Many listings can leave many ranges, and the note must keep those that a rewind can reach.
void FeedPosition::forget_old_ranges() {
  constexpr std::size_t k_kept_ranges = 256;
  constexpr std::int64_t k_reach_in_rewinds = 8192;  // twice the longest rewind
  if (note_.unplaced.size() < k_kept_ranges) {
    return;
  }
  std::uint64_t reachable_seq = UINT64_MAX;
  if (!note_.listed.empty()) {
    Predicate recent;
    recent.since_us = complete_us() - k_reach_in_rewinds * options_.rewind.count();
    const auto first = archive_.marks(recent, 1, false);
    reachable_seq = first && !first->empty() ? first->front().seq : 0;
  }
  const std::uint64_t kept_seq =
      std::min(reachable_seq, note_.unplaced[note_.unplaced.size() + 1 - k_kept_ranges].first);
  const auto is_old = [&](const jss::SeqRange& rows) { return rows.last < kept_seq; };
  std::erase_if(note_.unplaced, is_old);
  std::erase_if(note_.listed, is_old);
}

void FeedPosition::note_listed(jss::SeqRange rows) {
  if (note_.listed.empty() || note_.listed.back().last + 1 != rows.first) {
    note_.listed.push_back(rows);
  }
  note_.listed.back().last = rows.last;
}

Result<void> FeedPosition::append_unplaced(std::span<const jss::Event> rows) {
  VARVE_ENSURE(queue_.empty());
  if (rows.empty() || at_limit()) {
    return {};
  }
  std::int64_t time_us =
      has_rows() ? counters_.last_time_us.load()
                 : time().value_or(archive_.latest_plausible_us() - options_.rewind.count());
  // Where damage hides the last rows, these would precede their own events, and expire too early.
  if (time_us == 0 || absent_seq_ == last_placed()) {
    // Whoever gives orders recognizes a fetched row by its two times.
    const std::int64_t newest_us =
        std::ranges::max(rows, {}, &jss::Event::witnessed_at).witnessed_at;
    time_us =
        std::max(time_us, options_.orders != nullptr ? clamped_time(newest_us) + 1 : newest_us);
  }
  if (!note_.is_unplaced(next_row_ - 1)) {
    forget_old_ranges();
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

Result<void> FeedPosition::append_history(std::span<const jss::Event> rows) {
  if (!rows.empty()) {
    counters_.history_seq = note_.history_seq = std::max(next_row_, lost_end_) + rows.size() - 1;
  }
  return append_unplaced(rows);
}

Result<void> FeedPosition::append_listed(std::span<const jss::Event> rows) {
  if (rows.empty()) {
    return {};
  }
  const std::uint64_t first = std::max(next_row_, lost_end_);
  note_listed({first, first + rows.size() - 1});
  Result<void> appended = append_history(rows);
  // A limit or a failure may have left some out, and the stream's rows would take their seqs.
  note_.listed.back().last = next_row_ - 1;
  if (note_.listed.back().first >= next_row_) {
    note_.listed.pop_back();
  }
  return appended;
}

Result<void> FeedPosition::set_quiet_until(std::int64_t time_us, bool ends_resync) {
  note_.quiet_until_us = time_us;
  const bool has_ended =
      ends_resync || !ends_in_resync() || !has_rows() || note_.quiet_after_seq == last_placed();
  note_.quiet_after_seq = last_placed() - (has_ended ? 0 : 1);
  return save_note();
}

}  // namespace varve::serve
