// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/record/feed_position.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <ranges>
#include <set>
#include <utility>

#include "base/checksum.hpp"

namespace varve::serve {

namespace {

std::string hash_of_filters(const std::vector<FilterTerm>& filters) {
  std::set<std::string> terms;
  for (const FilterTerm& term : filters) {
    terms.insert(term.name + "=" + term.value + "\n");
  }
  std::string text;
  for (const std::string& term : terms) {
    text += term;
  }
  return text.empty() ? text : fmt::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

std::unexpected<Error> source_error(int number, const char* reason, std::string message,
                                    const std::string& source) {
  Error error = fail(ErrorCode::io, reason, std::move(message), source).error();
  error.system_errno = number;
  return std::unexpected(std::move(error));
}

}  // namespace

FeedPosition::FeedPosition(RecordedArchive& archive, jss::RowFilter filter, std::string source,
                           const RecordOptions& options, RecordCounters& counters)
    : archive_(archive), filter_(std::move(filter)), options_(options), counters_(counters) {
  note_.source = std::move(source);
  note_.filters = hash_of_filters(options.filters);
}

Result<void> FeedPosition::load() {
  VARVE_ASSIGN(stored_note_, archive_.note());
  VARVE_ASSIGN(const auto last, archive_.marks({}, 1, true));
  note_.start = stored_note_.start;
  if (counters_.last_seq == 0) {
    note_.start = options_.from.empty() ? note_.start : options_.from;
    start_time_ = note_.start.time_us;
    if (note_.start.seq) {
      seq_ = std::max<std::uint64_t>(*note_.start.seq, 1) - 1;
    }
    return note_.start.empty() ? Result<void>() : save_note();
  }
  note_.numbered = stored_note_.numbered;
  seq_ = counters_.last_seq.load();
  if (!last.empty()) {
    anchor_ = last.front();
    counters_.last_time_us = anchor_->witnessed_at;
  }
  if (!stored_note_.source.empty() && stored_note_.filters != note_.filters) {
    options_.notify(
        "warning: the filters differ from those of the previous run; they apply only to new "
        "events");
  }
  return unnumbered() ? load_recent_events() : Result<void>();
}

Result<void> FeedPosition::load_recent_events() {
  seq_.reset();
  VARVE_ASSIGN(const auto marks, archive_.marks({}, RecentEvents::k_size, true));
  for (const RowMark& mark : std::views::reverse(marks)) {
    recent_.insert(mark);
  }
  return {};
}

Result<void> FeedPosition::save_note() {
  if (note_ != stored_note_) {
    VARVE_TRY(archive_.set_note(note_));
    stored_note_ = note_;
  }
  return {};
}

bool FeedPosition::at_limit() const {
  return options_.limit && counters_.recorded + queue_.size() >= *options_.limit;
}

void FeedPosition::advance_to(std::uint64_t through) {
  seq_ = std::max(seq_.value_or(0), through);
  start_time_.reset();
}

Result<void> FeedPosition::start_live(std::int64_t time_us) {
  start_time_ = time_us;
  note_.start.time_us = time_us;
  return save_note();
}

Result<bool> FeedPosition::begin_stream(const jss::Event& first) {
  replaying_ = anchor_.has_value();
  if (note_.numbered) {
    return true;
  }
  note_.numbered = first.seq != 0;
  VARVE_TRY(unnumbered() ? load_recent_events() : Result<void>());
  return !unnumbered() || !anchor_;
}

Result<bool> FeedPosition::is_new_by_seq(const jss::Event& event) {
  if (event.seq == 0) {
    return refuse("its events have no seq, but the recorded ones had");
  }
  if (!seq_ || event.seq > *seq_) {
    return true;
  }
  const std::int64_t latest =
      newest_ ? newest_->witnessed_at : anchor_.value_or(RowMark()).witnessed_at;
  if (anchor_ && (event.seq == anchor_->seq || is_much_later(event.witnessed_at, latest))) {
    VARVE_TRY(commit());
    VARVE_TRY(check(RowMark::of(event)));
  }
  return false;
}

Result<bool> FeedPosition::is_new_by_content(const jss::Event& event) {
  const RowMark mark = RowMark::of(event);
  // Rows before the anchor may have been compacted away, so their time decides.
  if (replaying_ && mark.display_time < anchor_->display_time) {
    return false;
  }
  if (!recent_.insert(mark)) {
    replaying_ = replaying_ && !mark.same_event(*anchor_);
    return false;
  }
  if (std::exchange(replaying_, false)) {
    if (!stored_note_.source.empty() && stored_note_.source != note_.source) {
      return refuse("it does not repeat the last event, which came from " + stored_note_.source);
    }
    // A legacy server raises an old cursor silently, and has no archive that could tell.
    ++counters_.gaps;
    options_.notify("warning: the server did not repeat the last event; events may be missing");
  }
  return true;
}

Result<void> FeedPosition::offer(const jss::Event& event) {
  // A server may start a time cursor at the beginning of its active segment (section 19.2).
  if (start_time_ && options_.from.time_us && event.witnessed_at < *start_time_) {
    return {};
  }
  VARVE_ASSIGN(const bool is_new, unnumbered() ? is_new_by_content(event) : is_new_by_seq(event));
  if (!is_new) {
    ++counters_.repeated;
    return {};
  }
  newest_ = event;
  start_time_.reset();
  if (unnumbered()) {
    newest_->seq = 0;
  } else {
    seq_ = event.seq;
  }
  if (filter_.wants(event.kind, event.did, event.collection)) {
    queue_.push_back(*newest_);
  }
  return {};
}

Result<void> FeedPosition::commit() {
  if (!newest_) {
    return {};
  }
  anchor_ = RowMark::of(*newest_);
  newest_.reset();
  auto done = save_note();
  done = done ? archive_.append(queue_) : done;
  queue_.clear();
  return done;
}

Result<void> FeedPosition::backfill(std::span<const jss::Event> events) {
  if (options_.limit) {
    events =
        events.first(std::min<std::uint64_t>(events.size(), *options_.limit - counters_.recorded));
  }
  if (events.empty()) {
    return {};
  }
  note_.numbered = true;
  VARVE_TRY(save_note());
  VARVE_TRY(archive_.append(events));
  counters_.backfilled += events.size();
  anchor_ = RowMark::of(events.back());
  advance_to(anchor_->seq);
  return {};
}

// Only a contradiction counts. A row that one side lacks proves nothing: either side may have been
// compacted, and a server can lose its last events in a crash.
Result<void> FeedPosition::check(const RowMark& row) {
  if (!anchor_) {
    return {};
  }
  if (row.seq > anchor_->seq) {
    if (is_much_later(anchor_->witnessed_at, row.witnessed_at)) {
      return refuse(
          fmt::format("its seq {} is older than the recorded seq {}", row.seq, anchor_->seq));
    }
    return {};
  }
  RowMark next = *anchor_;
  if (row.seq < anchor_->seq) {
    Predicate from;
    from.seq_first = row.seq;
    VARVE_ASSIGN(const auto found, archive_.marks(from, 1, false));
    next = found.empty() ? next : found.front();
  }
  if (next.seq == row.seq && !next.same_event(row)) {
    return refuse(fmt::format("its event with seq {} differs from the recorded one", row.seq));
  }
  if (next.seq != row.seq && is_much_later(row.witnessed_at, next.witnessed_at)) {
    return refuse(fmt::format("its seq {} is newer than the recorded seq {}", row.seq, next.seq));
  }
  return {};
}

Result<void> FeedPosition::gap(const std::string& what) {
  if (!options_.allow_gap) {
    return source_error(ENOENT, k_source_gap, what + "; pass --allow-gap to continue without them",
                        note_.source);
  }
  ++counters_.gaps;
  options_.notify("warning: " + what + "; continuing without them");
  return {};
}

std::unexpected<Error> FeedPosition::refuse(const std::string& why) const {
  return source_error(
      EEXIST, k_different_source,
      "this is a different or rebuilt source: " + why + "; record it into a new archive",
      note_.source);
}

}  // namespace varve::serve
