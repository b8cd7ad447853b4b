// SPDX-License-Identifier: MIT OR Apache-2.0
// One connection to a stream: its cursor, its events, and what its silence means.

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "jss/commands/set_aside.hpp"
#include "jss/payload/end_mark.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

// In units of RecordOptions::silence, so five minutes by default.
constexpr std::int64_t k_stall_timeouts = 10;
// A server may need long to search its log for a rare event, so the wait grows up to this factor.
constexpr std::int64_t k_max_stall_factor = 12;
constexpr std::uint64_t k_max_reported_rejections = 20;

}  // namespace

std::int64_t Recorder::stall_us() const { return k_stall_timeouts * in_us(options_.silence); }

std::optional<std::uint64_t> Recorder::choose_cursor() const {
  if (const auto seq = position_.seq()) {
    const bool asks_for_anchor = position_.overlap() == nullptr && position_.anchor() &&
                                 position_.anchor()->seq == *seq && !attempt_.skips_anchor;
    return asks_for_anchor ? *seq : *seq + 1;
  }
  const auto time = position_.time();
  return time ? std::optional(time_cursor(*time)) : std::nullopt;
}

Flow<> Recorder::stream() {
  connection_ = {};
  // The oldest event moves, so only a time can name it.
  connection_.cursor = attempt_.skips_gap && attempt_.too_old_at && !host().has_listed_archive &&
                               position_.overlap() == nullptr
                           ? k_min_time_cursor
                           : choose_cursor();
  const std::int64_t local_us = world_.environment.now_us();
  auto connected =
      host().subscriber.connect(filter_.request(), connection_.cursor, options_.catch_up);
  if (!connected && connected.error().cause == Cause::too_old && position_.overlap() != nullptr &&
      !position_.seq()) {
    attempt_.outdated = true;
    return turn(Cause::no_overlap);
  }
  VARVE_ASSIGN(const auto messages, std::move(connected));
  connection_.opened_at_us = clamped_time(messages->server_time_us.value_or(local_us));
  if (messages->server_time_us) {
    archive_.saw_server_time(connection_.opened_at_us);
  }
  host().names_gaps = messages->next_seq.has_value();
  host().was_empty = messages->next_seq == 1U;
  if (messages->next_seq) {
    VARVE_TRY(check_time_cursor(*messages->next_seq));
  }
  if (options_.catch_up && messages->next_seq) {
    connection_.stated_end = StatedEnd{*messages->next_seq};
  }
  if (!connection_.cursor) {
    // The server's time has only seconds, so it serves only where the local one is wrong.
    VARVE_TRY(position_.start_live(
        is_much_later(local_us, connection_.opened_at_us) ? connection_.opened_at_us : local_us));
  } else if (const auto from_us = position_.note().from_time_us;
             !position_.has_rows() && from_us &&
             is_much_later(*from_us, connection_.opened_at_us)) {
    options_.notify(base::format(
        "warning: the start, {}, is in the future; {}", time_in_words(*from_us),
        options_.from.time_us ? "nothing is recorded until then" : "recording from now on"));
    VARVE_TRY(position_.start_live(connection_.opened_at_us));
  }
  std::string place = connection_.cursor ? base::format("cursor {}", *connection_.cursor)
                                         : std::string("its live end");
  if (position_.overlap() != nullptr && !position_.seq()) {
    base::append_rfc3339(place += ", rewinding to ", position_.time().value_or(0));
  }
  options_.notify(base::format("connected to the {} stream of {} at {}", is_legacy() ? "v1" : "v2",
                               host().name, place));
  connection_.opened_us = connection_.active_us = connection_.lag_checked_us = world_.steady_us();
  connection_.checked = !connection_.cursor;
  connection_.reached = reached();
  quiet_before_us_ = position_.note().quiet_until_us;
  if (!position_.has_rows()) {
    counters_.state = RecordState::live;
  }
  return std::unexpected(host().subscriber.read(
      *messages, [this](StreamChunk& chunk) { return take_chunk(chunk); },
      [this] { return archive_.time_to_early_sync(); }));
}

Flow<> Recorder::take_chunk(StreamChunk& chunk) {
  // Before the rows, so that the cursor passes no event of an account that was just added.
  if (filter_.is_outdated()) {
    return turn(Cause::accounts_changed);
  }
  if (connection_.checked) {
    VARVE_TRY(repeat_takedowns());
  }
  if (chunk.messages.entries.empty()) {
    if (archive_.time_to_early_sync()) {
      VARVE_TRY(archive_.maintain());  // its own task comes too seldom
    }
    VARVE_TRY(take_silence());
    return finished() || has_caught_up() ? turn(Cause::finished) : Flow<>();
  }
  counters_.stream_bytes += chunk.messages.bytes.size();
  if (chunk.unknown_key && !std::exchange(reported_unknown_key_, true)) {
    options_.notify("warning: events have the unknown key " + *chunk.unknown_key +
                    ", which the jss format cannot store; it is ignored");
  }
  const std::uint64_t rows_before = counters_.recorded;
  const std::optional<std::uint64_t> seq_before = position_.seq();
  const bool is_replay = position_.is_replaying();
  const Flow<> taken = take_rows(chunk);
  // A host that is refused leaves nothing behind.
  if (taken || connection_.checked) {
    VARVE_TRY(set_aside(chunk, is_replay));
  }
  VARVE_TRY(position_.commit());
  if (counters_.recorded != rows_before ||
      (position_.overlap() == nullptr && position_.seq() != seq_before)) {
    hosts_.progressed();
    quiet_connections_ = 0;
    counters_.stalled = counters_.key_refused = 0;
    attempt_.foreign = false;
  }
  VARVE_TRY(Flow<>(taken));
  watch_rewind(counters_.recorded != rows_before);
  if (!chunk.rows.empty()) {
    connection_.active_us = world_.steady_us();
    counters_.state = RecordState::live;
    const jss::BlockColumns columns = chunk.rows.columns();
    const RowMark last = RowMark::of(jss::event_at(columns, columns.rows - 1));
    VARVE_TRY(check_lag(last.time_us));
    VARVE_TRY(watch_live_end(last));
    connection_.caught_up |=
        connection_.checked &&
        (connection_.is_live || !is_much_later(connection_.opened_at_us, last.time_us));
  }
  if (connection_.caught_up &&
      (position_.overlap() == nullptr || !position_.overlap()->is_seeking())) {
    VARVE_TRY(position_.end_backfill());  // the stream may have finished it
    VARVE_TRY(advance_history());
  }
  return finished() || has_caught_up() ? turn(Cause::finished) : Flow<>();
}

Flow<> Recorder::advance_history() {
  counters_.caught_up = connection_.is_live ? 1 : 0;
  if (!std::exchange(connection_.saved_filter, true)) {
    VARVE_TRY(position_.save_filter());
  }
  return history_.advance(host(), connection_.is_live);
}

Flow<> Recorder::take_rows(StreamChunk& chunk) {
  const jss::BlockColumns columns = chunk.rows.columns();
  auto other = chunk.others.begin();
  for (std::uint32_t row = 0; !position_.at_limit(); ++row) {
    for (; other != chunk.others.end() && other->rows_before == row; ++other) {
      VARVE_TRY(take_notice(*other));
    }
    if (row == columns.rows) {
      break;
    }
    const jss::Event event = jss::event_at(columns, row);
    if (!std::exchange(connection_.has_event, true)) {
      VARVE_TRY(take_first(event));
      VARVE_TRY(trust_connection());
    }
    VARVE_TRY(watch_for_bootstrap(event));
    if (Flow<> offered = position_.offer(event); !offered) {
      if (offered.error().cause == Cause::seqs_unusable && event.seq != 0) {
        VARVE_TRY(position_.commit());
        VARVE_TRY(identify(nullptr, RowMark::of(event)));
      }
      return offered;
    }
    // The server states its time in whole seconds.
    if (event.witnessed_at > connection_.opened_at_us + 1'000'000 && !position_.is_replaying()) {
      position_.reach_live();
    }
  }
  chunk.others.erase(other, chunk.others.end());  // after the limit; the next run gets them
  return {};
}

Flow<> Recorder::take_first(const jss::Event& event) {
  const RowMark first = RowMark::of(event);
  VARVE_TRY(check_start(first));
  VARVE_TRY(check_place_by_stream(&event));
  const std::optional<std::uint64_t> seq = position_.seq();
  if (attempt_.skips_gap && last_gap_ && last_gap_->last && filter_.empty() && seq &&
      event.seq > *seq + 1) {
    VARVE_TRY(record_gap({last_gap_->cause, event.seq, first.time_us}));  // it has grown meanwhile
  }
  const bool resumes = position_.overlap() != nullptr && position_.overlap()->is_resuming();
  if (!connection_.cursor || (event.seq == 0 && seq) || attempt_.skips_gap || resumes) {
    return {};
  }
  if (!seq || !position_.anchor() || position_.overlap() != nullptr) {
    return seq && event.seq <= *seq + 1 ? Flow<>() : check_stream(first);
  }
  if (event.seq <= *seq) {
    VARVE_ASSIGN(const auto recorded, event.seq == position_.anchor()->seq
                                          ? Result<std::optional<RowMark>>(position_.anchor())
                                          : position_.recorded_near(event.seq));
    if (recorded && recorded->seq == first.seq && recorded->is_repeated_by(first)) {
      attempt_.verified = true;
      return {};
    }
  }
  const bool continues = attempt_.verified && event.seq == *seq + 1;
  return continues ? Flow<>() : check_stream(first);
}

Result<void> Recorder::trust_connection() {
  connection_.checked = true;
  return inherit_gaps(std::exchange(connection_.upstream_gaps, {}), connection_.reached);
}

Flow<> Recorder::take_notice(const StreamChunk::Other& other) {
  if (auto gap = upstream_gap_in(other)) {
    connection_.upstream_gaps.push_back(*std::move(gap));
    if (connection_.checked) {
      VARVE_TRY(trust_connection());
    }
    return {};
  }
  using Kind = StreamChunk::Other::Kind;
  switch (other.kind) {
    case Kind::info:
      if (other.name == jss::k_end_mark_name && connection_.stated_end) {
        connection_.stated_end->is_marked = true;
      } else if (other.name != "OutdatedCursor") {
        options_.notify("the server says: " + other.name + ": " + other.text);
      } else if (const Overlap* const overlap = position_.overlap(); !attempt_.skips_gap) {
        // A rewind may be too long for the stream and still reach the last row.
        attempt_.outdated = true;
        if (overlap == nullptr || !overlap->is_seeking()) {
          return turn(overlap == nullptr ? Cause::too_old : Cause::no_overlap);
        }
      }
      return {};
    case Kind::error:
      // The server's archive shows how far a hole reaches.
      return host_fault("the server ended the stream: " + other.name + ": " + other.text,
                        tells_of_gap(other) ? Cause::too_old : Cause::lost);
    case Kind::broken:
      ++host().broken_messages;
      return host_fault("a compressed message could not be decompressed");
    case Kind::rejected:
      attempt_.began_with_rejection |= !connection_.has_event;
      connection_.active_us = world_.steady_us();
      break;
  }
  return {};
}

Result<void> Recorder::set_aside(const StreamChunk& chunk, bool is_replay) {
  std::vector<jss::RejectedMessage> messages;
  for (const StreamChunk::Other& other : chunk.others) {
    if (other.kind == StreamChunk::Other::Kind::rejected) {
      messages.push_back({other.text, other.name});
      std::ranges::replace(messages.back().line, '\n', ' ');
    }
  }
  if (messages.empty()) {
    return {};
  }
  VARVE_TRY(archive_.set_aside(messages, is_replay));
  for (const jss::RejectedMessage& message : messages) {
    if (++counters_.rejected <= k_max_reported_rejections) {
      options_.notify(base::format("warning: rejected an event: {}; it is saved in {}",
                                   message.reason, jss::k_set_aside_name));
    }
  }
  return {};
}

// A host whose clock is behind has no event after the cursor. Unlike one that has stalled, it
// answers a longer rewind.
Flow<bool> Recorder::probe_longer_rewinds() {
  for (const RewindPlan& plan : attempt_.plans) {
    VARVE_ASSIGN(const auto first,
                 host().subscriber.first_event(time_cursor(plan.cursor_us), k_anchor_wait_us));
    if (first) {
      return first->time_us < position_.overlap()->plan().cursor_us;
    }
  }
  return false;
}

SilenceFacts Recorder::silence_facts(std::int64_t quiet_us) const {
  SilenceFacts facts{
      .is_idle = options_.idle_exit && quiet_us >= in_us(*options_.idle_exit),
      .is_long = quiet_us >= in_us(options_.silence),
      .is_filtered = !filter_.empty(),
      .has_event = connection_.has_event,
      .is_checked = connection_.checked,
      .is_vouched = connection_.vouched,
      .was_overtaken = position_.has_jumped() && counters_.recorded != attempt_.rows_before,
      .ends_earlier = connection_.ends_earlier};
  if (const Overlap* const overlap = position_.overlap();
      overlap != nullptr && overlap->is_seeking()) {
    facts.is_seeking = true;
    facts.has_answered = overlap->first_unknown() || attempt_.outdated || overlap->is_resuming();
    facts.began_late = overlap->began_late();
  }
  return facts;
}

// After a probe the stream is read once more, because events may have arrived meanwhile.
Flow<> Recorder::take_silence() {
  const std::int64_t quiet_us = world_.steady_us() - connection_.active_us;
  const SilenceFacts facts = silence_facts(quiet_us);
  VARVE_TRY(watch_stated_end(facts));
  if (!facts.is_idle && !facts.is_long && quiet_us < k_anchor_wait_us && !is_replay_over(facts)) {
    return {};
  }
  switch (judge_silence(facts)) {
    case SilenceRuling::widen:
      return turn(Cause::no_overlap);
    case SilenceRuling::probe_earlier: {
      VARVE_ASSIGN(connection_.ends_earlier, probe_longer_rewinds());
      return {};
    }
    case SilenceRuling::probe_live: {
      const Flow<> ended = end_quiet_connection();
      return ended.error().cause == Cause::renewal ? turn(Cause::no_overlap) : ended;
    }
    case SilenceRuling::check_source:
      VARVE_TRY(check_start(std::nullopt));
      VARVE_TRY(check_place_by_stream(nullptr));
      if (!attempt_.skips_gap && connection_.cursor &&
          (!host().was_empty || position_.has_rows())) {
        VARVE_TRY(check_stream(std::nullopt));
      }
      VARVE_TRY(trust_connection());
      return {};
    case SilenceRuling::replay:
      position_.trust_next_replay();
      return turn(Cause::renewal);
    case SilenceRuling::vouch:
      VARVE_TRY(vouch());
      break;
    case SilenceRuling::wait:
      break;
  }
  return rest(facts, quiet_us);
}

// A host is also silent while it is stuck in a resync. Only a later event shows the end of that.
Flow<> Recorder::vouch() {
  connection_.vouched = true;
  bool ends_resync = false;
  if (position_.ends_in_resync() && position_.seq() && host().name == position_.note().source) {
    VARVE_ASSIGN(const auto next, row_of_host(nullptr, *position_.seq() + 1));
    ends_resync = next && next->time_us > counters_.last_time_us;
  }
  VARVE_TRY(position_.set_quiet_until(connection_.opened_at_us, ends_resync));
  hosts_.progressed();
  return {};
}

Flow<> Recorder::rest(const SilenceFacts& facts, std::int64_t quiet_us) {
  if (!facts.is_seeking) {
    connection_.caught_up = true;
    VARVE_TRY(position_.end_backfill());
    if (!std::exchange(connection_.probed_end, true)) {
      VARVE_ASSIGN(const bool in_download, ends_in_download());
      if (in_download) {
        return probe_live_end();
      }
    }
    VARVE_TRY(watch_live_end(facts));
    VARVE_TRY(advance_history());
  }
  counters_.catching_up = facts.is_seeking ? 1 : 0;
  if (facts.is_long && !facts.is_seeking) {
    counters_.rewind_stuck = 0;  // the host has nothing more to replay
  }
  counters_.state = RecordState::live;
  if (facts.is_idle && !history_.is_pending()) {
    return turn(Cause::finished);
  }
  const bool is_over =
      quiet_us >= stall_us() * std::min(1 + quiet_connections_, k_max_stall_factor);
  return is_over ? end_quiet_connection() : Flow<>();
}

Flow<> Recorder::end_quiet_connection() {
  const std::int64_t quiet_s = (world_.steady_us() - connection_.active_us) / 1'000'000;
  if (!filter_.empty()) {
    VARVE_ASSIGN(const auto live,
                 host().subscriber.first_event(std::nullopt, in_us(options_.silence)));
    if (live) {
      ++quiet_connections_;
      counters_.stalled = 0;
      return turn(Cause::renewal);  // only the filter is quiet
    }
    // The silence still counts if the server can replay an event from the time of connecting.
    const std::int64_t since_us = connection_.opened_at_us - options_.rewind.count();
    VARVE_ASSIGN(const auto replayed,
                 host().subscriber.first_event(time_cursor(since_us), k_anchor_wait_us));
    if (!replayed || replayed->time_us < since_us) {
      VARVE_TRY(position_.set_quiet_until(quiet_before_us_, false));
    }
  }
  counters_.stalled = 1;
  return host_fault(base::format("the server has sent no event for {} s", quiet_s), Cause::stalled);
}

Flow<> Recorder::check_lag(std::int64_t event_us) {
  const std::int64_t now_us = world_.steady_us();
  const std::int64_t interval_us = now_us - connection_.lag_checked_us;
  if (connection_.lag_us && interval_us < stall_us()) {
    return {};
  }
  connection_.lag_checked_us = now_us;
  // A host that replays what the archive has is as far behind as the last row, whatever its times.
  const bool only_repeats = position_.is_replaying() && counters_.recorded == attempt_.rows_before;
  const std::int64_t lag_us =
      world_.environment.now_us() -
      (only_repeats ? std::min(event_us, counters_.last_time_us.load()) : event_us);
  const std::optional<std::int64_t> before_us = std::exchange(connection_.lag_us, lag_us);
  if (!before_us) {
    return {};
  }
  if (position_.has_jumped()) {
    position_.trust_next_replay();
    return turn(Cause::renewal);  // to fetch the events that were overtaken
  }
  tolerated_lag_us_ = std::clamp<std::int64_t>(lag_us, 0, tolerated_lag_us_);
  constexpr std::int64_t k_min_gain_fraction = 10;  // of the interval
  const bool catches_up = lag_us < *before_us - interval_us / k_min_gain_fraction;
  if (hosts_.size() == 1 || catches_up || lag_us < tolerated_lag_us_ + stall_us()) {
    return {};
  }
  // If the next host is no better, the local clock is the likely cause.
  tolerated_lag_us_ = lag_us;
  return host_fault(base::format("the server is {} s behind", lag_us / 1'000'000), Cause::behind);
}

}  // namespace varve::serve
