// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a host has witnessed the time at which a recording resumes.
//
// 1. An ordinary failover must cost no more than its rewind, so the start of the host's log is read
//    only for a reason: the rows at that time, or the first replayed ones, look like a bootstrap or
//    like the beginning of the log.
// 2. If the host was set up later, the time up to the end of its bootstrap is a gap.
// 3. The replay skips the bootstrap, unless the user has asked for all earlier records.

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

// No download has such a row, so the log was live by this time.
bool is_live_row(const jss::Event& row, std::int64_t place_us) {
  return row.witnessed_at <= place_us &&
         (is_replacement(row.kind) || is_kind(row.kind, jss::Kind::identity));
}

// Whether a log's download had not ended at this time. `sample` visits its rows from a time on.
Result<bool> precedes_download(
    std::int64_t place_us, std::int64_t margin_us,
    const std::function<Result<void>(std::int64_t, const Subscriber::Visitor&)>& sample) {
  constexpr unsigned k_max_earlier_rows = 4096;
  bool is_download = false;
  // The last account of a download is no evidence alone, and live commits with several records
  // can come in a row. Earlier rows settle both: any that is not a create shows the live part.
  for (const std::int64_t back_us : {std::int64_t{0}, margin_us / 32, margin_us, 32 * margin_us}) {
    DownloadSigns signs;
    bool is_live = false;
    unsigned rows = 0;
    VARVE_TRY(sample(place_us - back_us, [&](const jss::Event& row) {
      const bool is_earlier = row.witnessed_at <= place_us;
      is_live = is_live_row(row, place_us);
      // A server may start a time cursor earlier (section 19.2).
      return !is_live && (row.witnessed_at < place_us - back_us || signs.add(row) ||
                          (is_earlier && ++rows < k_max_earlier_rows));
    }));
    if (is_live || (back_us == 0 && !signs.may_be_download())) {
      return false;
    }
    is_download = is_download || (back_us <= margin_us && signs.is_download());
  }
  return is_download;
}

}  // namespace

Result<void> Recorder::examine_log(SourceArchive* source) {
  VARVE_ENSURE(attempt_.place.has_value());
  Place& place = *attempt_.place;
  if (place.stage != Place::Stage::assumed) {
    return {};
  }
  std::optional<SourceArchive> listed;
  if (source == nullptr) {
    // The stream serves instead if the archive is closed.
    if (auto opened = list_source()) {
      source = &listed.emplace(*std::move(opened));
    }
  }
  ServerLog log(host().subscriber, source);
  VARVE_ASSIGN(host().log_start,
               log.find_start(std::min(position_.time().value_or(INT64_MAX), place.time_us),
                              host().log_start));
  LogStart start = host().log_start.judged_for(place.time_us);
  if (!attempt_.is_other_log && start.bootstrap && place.time_us < start.witnessed_since_us()) {
    VARVE_ASSIGN(const bool is_own, log.has_row_at(place.time_us));
    start = is_own ? LogStart() : start;  // the recording is in the middle of that bootstrap
  }
  place.start = start;
  place.stage = Place::Stage::examined;
  return {};
}

Flow<> Recorder::probe_place(SourceArchive* source) {
  VARVE_ENSURE(attempt_.place.has_value());
  Place& place = *attempt_.place;
  const Replay replay = source != nullptr ? Replay::archive : Replay::stream;
  if (place.stage == Place::Stage::given_up || place.probed.contains(replay)) {
    return judge_place();
  }
  std::optional<bool> may_be_start;  // judged by the first row from that time on
  bool was_live = false;
  const auto sample = [&](std::int64_t time_us, const Subscriber::Visitor& visit) -> Result<void> {
    const auto watch = [&](const jss::Event& row) {
      if (!may_be_start.has_value() && row.witnessed_at >= place.time_us) {
        may_be_start = row.seq == 1 || (may_be_downloaded(row) && is_old_record(row));
      }
      was_live = was_live || is_live_row(row, place.time_us);
      return visit(row);
    };
    if (source == nullptr) {
      VARVE_TRY(host().subscriber.sample(time_cursor(time_us), k_anchor_wait_us, watch));
      return {};
    }
    VARVE_ASSIGN(const auto seq, source->seq_at(time_us));
    if (!seq) {
      return {};  // no sealed row is that late
    }
    return source->sample(*seq, watch);
  };
  VARVE_ASSIGN(const bool precedes,
               precedes_download(place.time_us, options_.rewind.count(), sample));
  if (may_be_start.has_value()) {
    place.probed.insert(replay);  // a log that is still empty may yet begin later
  }
  if (precedes || (may_be_start == true && !was_live)) {
    VARVE_TRY(examine_log(source));
  }
  return judge_place(precedes && attempt_.is_other_log);
}

Flow<> Recorder::check_place_by_stream(const jss::Event* first) {
  if (!attempt_.place) {
    return {};
  }
  // An event from before that time shows that the log had begun. A filter may hide all of those.
  const bool may_begin_later =
      position_.has_rows() &&
      (first != nullptr ? first->seq != 0 && first->witnessed_at > attempt_.place->time_us
                        : !is_legacy());
  const bool may_download = attempt_.is_other_log && first != nullptr && may_be_downloaded(*first);
  return may_begin_later || may_download ? probe_place(nullptr) : judge_place();
}

Flow<> Recorder::check_place_by_archive(SourceArchive& source) {
  if (!attempt_.place || source.empty() ||
      source.extent().segments.back().latest_us < position_.time()) {
    return {};  // no sealed row is replayed
  }
  VARVE_TRY(examine_log(&source));
  return attempt_.is_other_log ? probe_place(&source) : judge_place();
}

Flow<> Recorder::watch_for_bootstrap(const jss::Event& event) {
  const Overlap* const overlap = position_.overlap();
  if (!attempt_.place || event.seq == 0 || (overlap == nullptr && position_.has_rows())) {
    return {};
  }
  // While a rewind seeks, it drops the events from before the recording.
  const bool is_dropped = overlap != nullptr && overlap->is_seeking() &&
                          event.witnessed_at < position_.note().from_time_us;
  if (attempt_.place->stage == Place::Stage::assumed && !is_dropped &&
      connection_.first_events.add(event) && connection_.first_events.may_be_download()) {
    VARVE_TRY(position_.commit());
    VARVE_TRY(examine_log(nullptr));
    VARVE_TRY(judge_place());
  }
  if (event.seq > unwanted_seq() || position_.overlap() == nullptr) {
    return {};
  }
  const RewindPlan current = position_.overlap()->plan();
  VARVE_TRY(position_.commit());
  // A longer rewind would reach nothing but the bootstrap, and no event of it may stay held back.
  std::erase_if(attempt_.plans, [](const RewindPlan& plan) { return plan.needs_proof; });
  position_.begin_overlap(current);
  position_.advance_to(unwanted_seq());
  return turn(Cause::bootstrap);
}

std::uint64_t Recorder::unwanted_seq() const {
  const std::optional<Place>& place = attempt_.place;
  if (!place || !place->start.bootstrap ||
      (!options_.accounts && wants_all_records(position_.note(), options_))) {
    return 0;
  }
  const bool is_harmless =
      place->stage == Place::Stage::given_up || place->start.bootstrap->last_us < place->time_us;
  return is_harmless ? place->start.bootstrap->last_seq : 0;
}

// `is_in_download`: the host's rows at that time look so, whatever the start of its log is.
Flow<> Recorder::judge_place(bool is_in_download) {
  VARVE_ENSURE(attempt_.place.has_value());
  const Place& place = *attempt_.place;
  if (place.stage != Place::Stage::examined) {
    return {};
  }
  const bool is_early = place.time_us < place.start.witnessed_since_us();
  const Overlap* const overlap = position_.overlap();
  // A recording without rows may have joined a server that had no event yet.
  return obey(
      RewindFacts{.precedes_download = is_in_download || (is_early && place.start.bootstrap),
                  .precedes_log = is_early && position_.has_rows(),
                  .awaits_proof = overlap != nullptr && overlap->plan().needs_proof});
}

Flow<> Recorder::obey(RewindFacts facts) {
  const jss::RecordNote& note = position_.note();
  facts.may_switch = options_.switch_source || !position_.has_rows();
  facts.wants_all = wants_all_records(note, options_);
  switch (judge_rewind(facts)) {
    case RewindRuling::rewind:
      return {};
    case RewindRuling::start_over:
      return turn(Cause::no_common_place);
    case RewindRuling::refuse:
      return turn(Cause::different_source,
                  source_error(
                      EEXIST, model::k_another_store_reason,
                      base::format("only {} can continue the backfill, because each server has the "
                                   "accounts in its own order; wait for it, or pass "
                                   "--switch-source to fetch all records again from this one",
                                   note.source.empty() ? "the archive's source" : note.source),
                      host().name));
    case RewindRuling::gap:
      break;
  }
  if (attempt_.foreign) {
    return refuse("it was set up after the last recorded event");
  }
  return give_up_place();
}

Recorder::Hole Recorder::unwitnessed_time() const {
  const Place place = attempt_.place.value_or(Place());
  const std::int64_t since_us = place.start.witnessed_since_us();
  const bool has_end = place.time_us < since_us;
  const char* const remedy =
      options_.accounts ? "pass --switch-source --refetch all to fetch all records again"
                        : "name an older server, or pass --switch-source --refetch all to fetch "
                          "all records again without the missed takedowns";
  return {.cause = has_end && !place.start.bootstrap
                       ? "the source's log begins only later"
                       : "the source downloaded the accounts only later",
          .next_us = has_end ? std::optional(since_us) : std::nullopt,
          // A feed lists the gap by itself.
          .remedy = options_.orders == nullptr ? remedy : nullptr,
          .is_unwitnessed = true};
}

Flow<> Recorder::give_up_place() {
  VARVE_ENSURE(attempt_.place && attempt_.place->stage == Place::Stage::examined);
  VARVE_TRY(cross(unwitnessed_time()));
  attempt_.place->stage = Place::Stage::given_up;
  attempt_.plans.clear();
  position_.begin_overlap({attempt_.place->time_us - options_.rewind.count(), false});
  if (unwanted_seq() != 0) {
    position_.advance_to(unwanted_seq());
  }
  return turn(Cause::history_needed);
}

Flow<> Recorder::start_over() {
  // The position is given up only for a host that can supply everything.
  if (auto source = list_source(); !source) {
    VARVE_ASSIGN(const auto first, host().subscriber.first_event(1, k_anchor_wait_us));
    if (!first || first->seq != 1) {
      Error& error = source.error();
      error.message =
          base::format("starting over needs this server's archive: {}{}{}", error.message,
                       attempt_.needs_key ? "; " : "", attempt_.needs_key ? k_key_remedy : "");
      return turn(may_list_later(error) ? Cause::lost : Cause::different_source, std::move(error));
    }
  }
  // An archive that may end in a download has no place yet, but its rows can be outdated too.
  if (!attempt_.place && position_.has_rows()) {
    attempt_.place = Place{position_.complete_us()};
    VARVE_TRY(examine_log(nullptr));
    if (attempt_.place->time_us >= attempt_.place->start.witnessed_since_us()) {
      attempt_.place.reset();
    } else {
      position_.begin_overlap({attempt_.place->time_us, false});  // the gap has times, not seqs
    }
  }
  options_.notify("warning: " + host().name +
                  " cannot continue at the last row; starting over: recording its live stream, and "
                  "fetching all earlier records again");
  // A snapshot replaces the records, but shows no takedown and no account that has ended.
  if (attempt_.place && position_.has_rows()) {
    VARVE_TRY(record_gap(unwitnessed_time()));
  }
  attempt_.plans.clear();
  attempt_.too_old_at.reset();
  attempt_.place.reset();
  VARVE_TRY(position_.start_over());
  history_.cancel();
  return {};
}

}  // namespace varve::serve
