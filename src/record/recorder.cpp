// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/recorder.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"

namespace varve::serve {

namespace {

// Each rewind is this many times the one before: from 1 min to 68 h by default.
constexpr std::int64_t k_rewind_growth = 4;
constexpr int k_max_rewinds = 7;
// A rewind that gets no second try is this many times the first.
constexpr std::int64_t k_single_rewind_factor = 16;
// The first of them may have made progress before it ended.
constexpr unsigned k_max_vain_replays = 3;
// No attempt needs this many steps at one position, whatever a host answers.
constexpr unsigned k_max_idle_steps = 48;
// One may be an accident. A second one without a row in between would block the feed.
constexpr unsigned k_max_broken_messages = 2;

bool is_key_refusal(const Error& error, const RemoteOptions& remote) {
  return error.system_errno == EACCES &&
         (error.reason == reasons::k_http_401 || !remote.api_key.empty());
}

}  // namespace

Recorder::Recorder(const Parts& parts)
    : world_(parts.world),
      archive_(parts.archive),
      hosts_(parts.hosts),
      filter_(parts.filter),
      options_(parts.options),
      counters_(parts.counters),
      position_(archive_, filter_, options_, counters_, [this] { return finished(); }),
      history_(world_, archive_, position_, filter_, options_, counters_) {}

Result<void> Recorder::check_invariants() const {
  VARVE_ENSURE(!attempt_.foreign || (!options_.switch_source && position_.has_rows()));
  VARVE_ENSURE(!attempt_.skips_damage || attempt_.listed_archive);
  VARVE_ENSURE(attempt_.plans.empty() || position_.has_rows());
  if (const std::optional<Place>& place = attempt_.place) {
    VARVE_ENSURE(place->stage != Place::Stage::assumed || place->start.first_seq == 0);
    VARVE_ENSURE(place->stage != Place::Stage::given_up || (last_gap_ && attempt_.plans.empty()));
    // Nothing after the last row is skipped unless a gap says so.
    VARVE_ENSURE(unwanted_seq() == 0 || place->stage == Place::Stage::given_up ||
                 place->start.witnessed_since_us() < place->time_us);
  }
  VARVE_ENSURE(!connection_.vouched || connection_.checked);
  VARVE_ENSURE(!connection_.caught_up || connection_.checked);
  VARVE_ENSURE(!connection_.ends_earlier.has_value() || connection_.cursor);
  return {};
}

Result<void> Recorder::run() {
  VARVE_TRY(position_.load(hosts_.first_name()));
  VARVE_TRY(history_.load(host().subscriber.remote()));
  hosts_.select(position_.note().source);
  RecordStep step = RecordStep::choose_host;
  Turn last(Cause::ready);
  while (step != RecordStep::stopped && step != RecordStep::failed) {
    const auto before = std::pair(position_.seq(), counters_.recorded.load());
    const Flow<> flow = finished() ? turn(Cause::finished) : take_step(step, last);
    VARVE_TRY(check_invariants());
    last = flow ? Turn(Cause::ready) : flow.error();
    counters_.state = RecordState::connecting;
    counters_.caught_up = 0;
    const bool moved = before != std::pair(position_.seq(), counters_.recorded.load());
    attempt_.steps = moved ? 0 : attempt_.steps + 1;
    if (finished() && last.cause != Cause::fatal) {
      last = Turn(Cause::finished);  // the caller reports a failure of the archive
    } else if (attempt_.steps == k_max_idle_steps) {
      last = host_fault("the server's answers contradict each other").error();
    } else if (last.cause == Cause::lost &&
               is_key_refusal(last.error, host().subscriber.remote())) {
      last.cause = Cause::key_refused;
    }
    const std::optional<RecordStep> next = next_step(step, last.cause);
    VARVE_ASSERT(next);
    step = next.value_or(RecordStep::wait);
  }
  if (step == RecordStep::failed) {
    return std::unexpected(std::move(last.error));
  }
  // A short run may end before retention has examined the archive in its usual small steps.
  if (!host().subscriber.remote().interrupted()) {
    archive_.finish_retention();
    VARVE_TRY(repeat_takedowns());
  }
  return {};
}

Result<void> Recorder::repeat_takedowns() {
  const Overlap* const overlap = position_.overlap();
  if (position_.at_limit() || (overlap != nullptr && overlap->is_seeking())) {
    return {};
  }
  return archive_.repeat_takedowns(
      [this](std::span<const jss::Event> rows) { return position_.append_unplaced(rows); });
}

Flow<> Recorder::take_step(RecordStep step, const Turn& last) {
  switch (step) {
    case RecordStep::choose_host:
      return choose_host();
    case RecordStep::stream:
      return stream();
    case RecordStep::backfill:
      if (last.cause == Cause::too_old) {
        const std::uint64_t at = position_.seq().value_or(0);
        if (std::exchange(attempt_.too_old_at, at) == at && host().has_listed_archive) {
          if (position_.anchor() && position_.anchor()->seq == at &&
              !std::exchange(attempt_.skips_anchor, true)) {
            return {};  // the host may have lost only rows that are recorded
          }
          return host_fault(
              "the next events are too old for the stream or follow a gap, and the server has not "
              "sealed them yet");
        }
      }
      return backfill();
    case RecordStep::bridge:
      return bridge(last.error);
    case RecordStep::rewind:
      return rewind();
    case RecordStep::widen:
      return widen();
    case RecordStep::start_over:
      return start_over();
    case RecordStep::reload:
      return reload();
    case RecordStep::wait:
      return wait(last);
    case RecordStep::stopped:
    case RecordStep::failed:
      break;
  }
  return turn(Cause::finished);
}

bool Recorder::finished() const {
  return position_.at_limit() || host().subscriber.remote().interrupted();
}

bool Recorder::was_quiet() const {
  return !filter_.empty() && position_.note().quiet_until_us > counters_.last_time_us;
}

// Any other start is the user's, and may precede the host's log.
bool Recorder::awaits_first_live_row() const {
  return !position_.has_rows() && began_live(position_.note()) && options_.from.empty();
}

Flow<> Recorder::choose_host() {
  const jss::RecordNote& note = position_.note();
  if (!position_.has_rows() && note.from_seq > 1U) {
    hosts_.select(hosts_.first_name());  // the seq means nothing to the others
  }
  attempt_ = {};
  attempt_.rows_before = counters_.recorded;
  attempt_.began_us = world_.steady_us();
  position_.begin_attempt(host().name);
  VARVE_TRY(repeat_takedowns());  // retention also runs while every host is down
  if (filter_.is_outdated()) {
    return turn(Cause::accounts_changed);
  }
  attempt_.is_other_log = host().name != note.source;
  if (!position_.has_rows()) {
    const bool has_history = counters_.last_seq != 0;  // from any host
    attempt_.is_other_log |= has_history;
    if (const auto time = position_.time(); time && (has_history || awaits_first_live_row())) {
      attempt_.place = Place{*time};
    }
    return position_.seq() || position_.time() ? turn(Cause::history_needed) : Flow<>();
  }
  if (host().name != note.source) {
    if (options_.switch_source || hosts_.contains(note.source)) {
      return turn(Cause::seqs_unusable);
    }
    // An archive that `append` or `mirror` made names no source.
    attempt_.foreign = !note.source.empty() || hosts_.size() > 1;
  }
  return note.exact_from_seq ? Flow<>() : turn(Cause::seqs_unusable);
}

Flow<> Recorder::rewind() {
  const std::int64_t margin_us = options_.rewind.count();
  const std::int64_t last_us =
      position_.has_rows() ? position_.complete_us()
                           : position_.note().from_time_us.value_or(position_.complete_us());
  const std::int64_t quiet_us = position_.note().quiet_until_us;
  const bool quiet = was_quiet() && !attempt_.foreign;
  const bool can_prove = position_.expects_anchor(false) || attempt_.foreign;
  attempt_.place.reset();
  VARVE_ASSIGN(const bool in_download, ends_in_download());
  VARVE_TRY(
      obey(RewindFacts{.is_same_log = !attempt_.is_other_log, .ends_in_download = in_download}));
  // The source's own address may have been rebuilt too, and no seq was compared.
  // The time is 0 if damage hides every row. Their repair lists a gap of its own.
  const std::int64_t place_us = quiet ? quiet_us : last_us;
  if (!in_download && (position_.has_rows() ? place_us != 0 : awaits_first_live_row())) {
    attempt_.place = Place{place_us};
  }
  attempt_.plans.clear();
  if (quiet && quiet_us - last_us > k_single_rewind_factor * margin_us) {
    attempt_.plans.push_back({quiet_us - k_single_rewind_factor * margin_us, false});
  } else if (can_prove) {
    std::int64_t length_us = margin_us;
    for (int plan = 0; plan < k_max_rewinds; ++plan, length_us *= k_rewind_growth) {
      attempt_.plans.push_back({last_us - length_us, true});
    }
  }
  if (quiet || !can_prove) {
    attempt_.plans.push_back({(quiet ? quiet_us : last_us) - margin_us, false});
  }
  attempt_.too_old_at.reset();
  // A readable archive that was tried by seq has yet to be tried by time.
  attempt_.tried_archive = attempt_.tried_archive && !attempt_.listed_archive;
  if (quiet || !position_.resume_overlap()) {
    begin_next_plan();
    return {};
  }
  std::erase_if(attempt_.plans, [this](const RewindPlan& plan) {
    return plan.needs_proof && plan.cursor_us >= position_.overlap()->plan().cursor_us;
  });
  return {};
}

void Recorder::begin_next_plan() {
  attempt_.outdated = false;
  position_.begin_overlap(attempt_.plans.front());
  attempt_.plans.pop_front();
}

// Whether the stream reaches back further than the last rewind, which began with `first`.
Flow<bool> Recorder::has_older_events(const std::optional<RowMark>& first) {
  if (attempt_.outdated) {
    return false;
  }
  VARVE_ASSIGN(const auto oldest,
               host().subscriber.first_event(k_min_time_cursor, k_anchor_wait_us));
  return !oldest || !first || oldest->content != first->content;
}

Flow<> Recorder::widen() {
  position_.give_up_overlap();
  attempt_.too_old_at.reset();  // the next rewind may begin in the same gap of the host
  const Overlap& failed = *position_.overlap();
  if (failed.is_resuming()) {
    attempt_.tried_archive = false;
    return rewind();
  }
  if (failed.met_known() && !attempt_.known_from_us) {
    attempt_.known_from_us = failed.plan().cursor_us;
  }
  const std::optional<RowMark> first = failed.first_unknown();
  const std::optional<RowMark> before = std::exchange(attempt_.first_unknown, first);
  // The same first event twice may also mean a pause in the host's log, as after a restore.
  if (attempt_.outdated || (first && before && first->content == before->content)) {
    VARVE_ASSIGN(const bool has_older, has_older_events(first));
    std::erase_if(attempt_.plans,
                  [&](const RewindPlan& plan) { return plan.needs_proof && !has_older; });
  }
  if (!attempt_.plans.empty()) {
    begin_next_plan();
    return {};
  }
  const std::int64_t margin_us = options_.rewind.count();
  const bool quiet = was_quiet() && !attempt_.foreign;
  const std::int64_t last_us = quiet ? position_.note().quiet_until_us : position_.complete_us();
  if (!attempt_.tried_archive) {
    position_.begin_overlap({last_us - k_single_rewind_factor * margin_us,
                             !quiet && (position_.expects_anchor(false) || attempt_.foreign)});
    return turn(Cause::history_needed);
  }
  if (attempt_.foreign) {
    return refuse("it does not repeat the last events");
  }
  // No event shows the overlap, but the host's log may still cover the time of the last row.
  if (attempt_.known_from_us && failed.plan().needs_proof) {
    const std::int64_t from_us =
        std::min(*attempt_.known_from_us, last_us - k_single_rewind_factor * margin_us);
    attempt_.skips_gap = true;
    position_.begin_overlap({from_us, false});
    return turn(Cause::history_needed);
  }
  const std::optional<RowMark> next = first ? first : before;
  VARVE_TRY(cross({.cause = "the source does not reach back to the last recorded event",
                   .next_us = next ? std::optional(next->time_us) : std::nullopt,
                   .doubtful = !attempt_.listed_archive}));
  if (attempt_.place) {
    VARVE_TRY(examine_log(nullptr));
    attempt_.place->stage = Place::Stage::given_up;
  }
  position_.begin_overlap({last_us - margin_us, false});
  return turn(Cause::history_needed);
}

// After each batch of events.
void Recorder::watch_rewind(bool has_new_rows) {
  const Overlap* const overlap = position_.overlap();
  attempt_.replayed = overlap != nullptr && overlap->is_catching_up();
  counters_.catching_up = attempt_.replayed ? 1 : 0;
  bool advances = has_new_rows;
  if (overlap != nullptr && overlap->reached()) {
    const std::tuple reached(-overlap->plan().cursor_us, overlap->reached()->time_us,
                             overlap->reached()->seq);
    counters_.replayed_s = whole_seconds(overlap->reached()->time_us);
    if (!host().replayed || reached > *host().replayed) {
      host().replayed = reached;
      host().pause_us = 0;
      advances = true;
    }
  }
  if (advances) {
    counters_.rewind_stuck = vain_replays_ = 0;
  }
}

Flow<> Recorder::reload() {
  filter_.reload([this] { return finished(); });
  quiet_connections_ = 0;
  VARVE_TRY(history_.follow_filter());
  return {};
}

// Whether the host is unlikely to work without a person.
bool Recorder::is_refusal(const Turn& last) {
  if (last.cause != Cause::lost && last.cause != Cause::key_refused) {
    return last.cause == Cause::different_source;
  }
  // A server that has worked may be behind a proxy that answers anything for a while.
  const auto& ranges = position_.note().ranges;
  const bool has_worked =
      host().subscriber.has_connected() ||
      (!options_.ends_by_itself() &&
       std::ranges::find(ranges, host().name, &jss::SourceRange::source) != ranges.end());
  return !has_worked && (last.cause == Cause::key_refused || !is_transient(last.error));
}

Flow<> Recorder::wait(const Turn& last) {
  RecordHost& failed = host();
  const bool had_rows = counters_.recorded != attempt_.rows_before;
  const bool lasted =
      world_.steady_us() - attempt_.began_us > 2 * in_us(failed.subscriber.remote().longest_pause);
  if (lasted && last.cause == Cause::lost && connection_.checked) {
    failed.pause_us = 0;
  }
  if (failed.broken_messages == k_max_broken_messages) {
    failed.subscriber.stop_compressing();
    failed.broken_messages = 0;
  }
  if (last.cause != Cause::events_missing) {
    failed.lack.reset();
  }
  failed.refusal = is_refusal(last) ? std::optional(last.error) : std::nullopt;
  const bool key_refused = last.cause == Cause::key_refused;
  const char* const advice =
      key_refused ? "; check the key in VARVE_API_KEY or --api-key-file" : "";
  if (hosts_.all_refuse()) {
    Error error = last.error;
    error.message += advice;
    return turn(Cause::fatal, std::move(error));
  }
  if (attempt_.replayed && ++vain_replays_ >= k_max_vain_replays) {
    counters_.rewind_stuck = 1;
  }
  counters_.key_refused |= key_refused ? 1U : 0U;
  ++counters_.retries;
  // Resuming at a seq is cheaper than a rewind, so a host that was working gets one more chance.
  const std::int64_t wait_us = hosts_.back_off(key_refused || failed.refusal.has_value(),
                                               !had_rows || last.cause != Cause::lost);
  options_.notify(base::format(
      "{}{}{}; {} in {:.1f} s", last.cause == Cause::lost && !failed.refusal ? "" : "warning: ",
      last.error.text(), advice, &host() == &failed ? "retrying" : "trying " + host().name,
      static_cast<double>(wait_us) / 1e6));
  world_.wait(wait_us, [this] { return finished(); });
  return {};
}

}  // namespace varve::serve
