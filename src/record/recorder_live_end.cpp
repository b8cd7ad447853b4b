// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a stream has reached its server's live end, for a run that stops there or takes orders.
//
// Nothing marks the end of a replay, a busy stream never pauses, and a server's times may lag. So a
// second connection, without cursor or filter, takes one live event. The stream has caught up once
// it has passed that event, or pauses with nothing wanted before it.
//
// On an idle server, each of those steps is a wait. `varve serve` therefore states where its log
// ends, which spares a run that stops there both the live event and the pause. It also marks that
// place in the stream. If it is too old to do so, a probe reads what the filter has left out.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

// A probe of an idle server holds up the replay for k_anchor_wait_us.
constexpr std::int64_t k_live_probe_interval_us = 5 * k_anchor_wait_us;
constexpr std::uint64_t k_max_skipped_seqs = 65'536;

}  // namespace

bool Recorder::needs_live_end() const { return options_.catch_up || options_.orders != nullptr; }

Flow<> Recorder::find_live_event() {
  const auto& probed_us = connection_.live_probed_us;
  if (connection_.live_event ||
      (probed_us && world_.steady_us() - *probed_us < k_live_probe_interval_us)) {
    return {};
  }
  VARVE_ASSIGN(connection_.live_event,
               host().subscriber.first_event(std::nullopt, k_anchor_wait_us));
  connection_.live_probed_us = world_.steady_us();
  return {};
}

// After each batch of events, with its last one.
Flow<> Recorder::watch_live_end(const RowMark& event) {
  connection_.probed_rest = false;
  if (connection_.is_live || !needs_live_end() || finished()) {
    return {};
  }
  if (!connection_.cursor) {
    connection_.is_live = true;  // it began there
    return {};
  }
  if (std::optional<StatedEnd>& end = connection_.stated_end) {
    connection_.is_live = event.seq >= end->next_seq;
    if (end->stage == StatedEnd::Stage::probed) {
      end->stage = StatedEnd::Stage::ahead;
    }
    return {};
  }
  VARVE_TRY(find_live_event());
  connection_.active_us = world_.steady_us();  // the stream was not read during the probe
  if (const std::optional<RowMark>& live = connection_.live_event) {
    connection_.is_live =
        event.seq != 0 && live->seq != 0 ? event.seq >= live->seq : event.time_us >= live->time_us;
  }
  return {};
}

// A filtered stream is also silent while the server searches its log. The events from `end_seq` on
// do not count. Without it the server is idle, so the search ends with a silence.
Flow<bool> Recorder::skips_only_filtered_events(std::optional<std::uint64_t> end_seq) {
  const std::uint64_t seq = position_.seq().value_or(0);
  const std::uint64_t live_seq = end_seq.value_or(UINT64_MAX);
  // Until the first wanted event, the cursor is a time or the first seq, which no event need
  // follow.
  const bool is_at_start = seq == 0 && !position_.has_rows() && position_.overlap() == nullptr &&
                           connection_.cursor.has_value();
  if ((seq == 0 && !is_at_start) || live_seq == 0) {
    return false;
  }
  bool is_at_end = is_at_start;
  std::uint64_t first_seq = seq;
  std::int64_t unwanted_until_us = 0;
  const auto is_skipped = [&](const jss::Event& event) {
    first_seq = first_seq == 0 ? event.seq : first_seq;
    const bool is_recorded = !is_at_start && event.seq <= seq;
    is_at_end = is_recorded || event.seq >= live_seq ||
                (event.seq != 0 && event.seq < first_seq + k_max_skipped_seqs &&
                 !filter_.rows().wants(event.kind, event.did, event.collection));
    if (is_at_end && !is_recorded && event.seq < live_seq) {
      // One time in the future would make the next rewind skip everything before it.
      unwanted_until_us = std::min(clamped_time(event.witnessed_at), connection_.opened_at_us);
    }
    return is_at_end && event.seq < live_seq - 1;
  };
  const std::optional<std::uint64_t> cursor = is_at_start ? connection_.cursor : std::optional(seq);
  VARVE_ASSIGN(const bool has_stopped,
               host().subscriber.sample(cursor, k_anchor_wait_us, is_skipped));
  if (!is_at_end || (!has_stopped && end_seq)) {
    return false;
  }
  // A visit to another server may end before vouch(). Unless the note says how far it has read, the
  // next server would have to reach back to the last row, and a younger one would leave a gap.
  if (options_.switch_source && !is_at_start && !position_.has_jumped() &&
      unwanted_until_us > position_.note().quiet_until_us) {
    VARVE_TRY(position_.set_quiet_until(unwanted_until_us, false));
  }
  return true;
}

// During any pause, however short. If it fails, the usual waits decide.
Flow<> Recorder::watch_stated_end(const SilenceFacts& facts) {
  std::optional<StatedEnd>& end = connection_.stated_end;
  if (!end || is_at_stated_end() || !facts.is_checked || facts.is_seeking) {
    return {};
  }
  // A visit to another server needs the probe all the same, which notes how far it has read.
  if (end->is_marked && (!options_.switch_source || end->stage == StatedEnd::Stage::probed)) {
    end->stage = StatedEnd::Stage::reached;
  }
  if (end->stage != StatedEnd::Stage::ahead) {
    return {};
  }
  const std::optional<std::uint64_t> seq = position_.seq();
  bool is_reached = !connection_.cursor || (seq && *seq + 1 == end->next_seq);
  if (!is_reached && facts.is_filtered && seq && *seq < end->next_seq &&
      end->next_seq - *seq <= k_max_skipped_seqs) {
    VARVE_ASSIGN(is_reached, skips_only_filtered_events(end->next_seq));
  }
  end->stage = is_reached ? StatedEnd::Stage::reached : StatedEnd::Stage::probed;
  return {};
}

bool Recorder::is_at_stated_end() const {
  return connection_.stated_end && connection_.stated_end->stage == StatedEnd::Stage::reached;
}

// A rewind that has met no recorded event yet needs its usual waits.
bool Recorder::is_replay_over(const SilenceFacts& facts) const {
  return is_at_stated_end() ||
         (connection_.stated_end && connection_.stated_end->is_marked && !facts.is_seeking);
}

void Recorder::report_wait() {
  if (options_.catch_up && !std::exchange(reported_wait_, true)) {
    options_.notify(base::format(
        "{} does not say where its replay ends, so --catch-up waits until it has passed a live "
        "event, or until no event has matched for {} s (--timeout)",
        host().name, std::chrono::ceil<std::chrono::seconds>(options_.silence).count()));
  }
}

// During a pause of a stream that is known to continue the archive.
Flow<> Recorder::watch_live_end(const SilenceFacts& facts) {
  if (connection_.is_live || !needs_live_end()) {
    return {};
  }
  if (!connection_.cursor || is_at_stated_end() || (facts.is_filtered && facts.is_long)) {
    connection_.is_live = true;  // it is known to be there, or the replay has had its time
    return {};
  }
  if (facts.is_filtered) {
    report_wait();
  }
  VARVE_TRY(find_live_event());
  if (!facts.is_filtered) {
    connection_.is_live = !connection_.live_event;  // otherwise this connection has stalled
  } else if (!std::exchange(connection_.probed_rest, true)) {
    const std::optional<RowMark>& live = connection_.live_event;
    VARVE_ASSIGN(connection_.is_live,
                 skips_only_filtered_events(live ? std::optional(live->seq) : std::nullopt));
  }
  return {};
}

bool Recorder::has_caught_up() const {
  const Overlap* const overlap = position_.overlap();
  return options_.catch_up && connection_.is_live && connection_.checked &&
         !position_.has_jumped() && (overlap == nullptr || !overlap->is_seeking()) &&
         !history_.is_pending();
}

}  // namespace varve::serve
