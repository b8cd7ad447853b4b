// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a stream has reached its server's live end, for a run that stops there or takes orders.
//
// Nothing marks the end of a replay, a busy stream never pauses, and a server's times may lag. So a
// second connection, without cursor or filter, takes one live event. The stream has caught up once
// it has passed that event, or pauses with nothing wanted before it.
#include <cstdint>
#include <optional>
#include <utility>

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
  VARVE_TRY(find_live_event());
  connection_.active_us = world_.steady_us();  // the stream was not read during the probe
  if (const std::optional<RowMark>& live = connection_.live_event) {
    connection_.is_live =
        event.seq != 0 && live->seq != 0 ? event.seq >= live->seq : event.time_us >= live->time_us;
  }
  return {};
}

// A filtered stream is also silent while the server searches its log.
Flow<bool> Recorder::skips_only_filtered_events() {
  const std::uint64_t seq = position_.seq().value_or(0);
  const std::uint64_t live_seq = connection_.live_event ? connection_.live_event->seq : UINT64_MAX;
  // Until the first wanted event, the cursor is a time, which no event need follow.
  const bool is_by_time = seq == 0 && !position_.has_rows() && position_.overlap() == nullptr &&
                          connection_.cursor >= k_min_time_cursor;
  if ((seq == 0 && !is_by_time) || live_seq == 0) {
    return false;
  }
  bool is_at_end = is_by_time;
  std::uint64_t first_seq = seq;
  std::int64_t unwanted_until_us = 0;
  const auto is_skipped = [&](const jss::Event& event) {
    first_seq = first_seq == 0 ? event.seq : first_seq;
    const bool is_recorded = !is_by_time && event.seq <= seq;
    is_at_end = is_recorded || event.seq >= live_seq ||
                (event.seq != 0 && event.seq < first_seq + k_max_skipped_seqs &&
                 !filter_.rows().wants(event.kind, event.did, event.collection));
    if (is_at_end && !is_recorded && event.seq < live_seq) {
      unwanted_until_us = clamped_time(event.witnessed_at);
    }
    return is_at_end && event.seq < live_seq;
  };
  const std::optional<std::uint64_t> cursor = is_by_time ? connection_.cursor : std::optional(seq);
  VARVE_ASSIGN(const bool has_stopped,
               host().subscriber.sample(cursor, k_anchor_wait_us, is_skipped));
  if (!is_at_end || (!has_stopped && connection_.live_event)) {
    return false;
  }
  // A visit to another server may end before vouch(). Unless the note says how far it has read, the
  // next server would have to reach back to the last row, and a younger one would leave a gap.
  if (options_.switch_source && !is_by_time && !position_.has_jumped() &&
      unwanted_until_us > position_.note().quiet_until_us) {
    VARVE_TRY(position_.set_quiet_until(unwanted_until_us, false));
  }
  return true;
}

// During a pause of a stream that is known to continue the archive.
Flow<> Recorder::watch_live_end(const SilenceFacts& facts) {
  if (connection_.is_live || !needs_live_end()) {
    return {};
  }
  if (!connection_.cursor || (facts.is_filtered && facts.is_long)) {
    connection_.is_live = true;  // it began there, or the replay has had its time
    return {};
  }
  VARVE_TRY(find_live_event());
  if (!facts.is_filtered) {
    connection_.is_live = !connection_.live_event;  // otherwise this connection has stalled
  } else if (!std::exchange(connection_.probed_rest, true)) {
    VARVE_ASSIGN(connection_.is_live, skips_only_filtered_events());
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
