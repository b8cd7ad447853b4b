// SPDX-License-Identifier: MIT OR Apache-2.0
// How to get the events that a host's stream does not have.

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "base/reasons.hpp"
#include "jss/payload/gap_notice.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

using model::History;

// A filtered backfill skips seqs all the time, so it lists the source again only this often.
constexpr std::int64_t k_relisting_interval_us = 10'000'000;

}  // namespace

Error source_error(int number, const char* reason, std::string message, const std::string& host) {
  Error error = fail(ErrorCode::io, reason, std::move(message), host).error();
  error.system_errno = number;
  return error;
}

bool may_list_later(const Error& error) {
  return is_transient(error) && error.reason != reasons::k_remote_answer;
}

std::string time_in_words(std::int64_t time_us) {
  std::string text;
  base::append_rfc3339(text, time_us);
  return text;
}

std::unexpected<Turn> Recorder::refuse(const std::string& why) {
  return turn(Cause::different_source,
              source_error(EEXIST, model::k_another_store_reason,
                           "this is a different or rebuilt source: " + why +
                               "; pass --switch-source to continue from it by time, or record it "
                               "into a new archive",
                           host().name));
}

std::unexpected<Turn> Recorder::host_fault(std::string message, Cause cause) const {
  return turn(cause, source_error(0, "network", std::move(message), host().name));
}

Result<SourceArchive> Recorder::list_source() {
  const Subscriber& subscriber = host().subscriber;
  auto source = SourceArchive::open(world_, subscriber.address().server, subscriber.remote());
  host().has_listed_archive = host().has_listed_archive || source.has_value();
  attempt_.needs_key = !source && source.error().system_errno == EACCES;
  attempt_.sealed_seq = source ? source->last_seq() : attempt_.sealed_seq;
  return source;
}

Flow<> Recorder::backfill() {
  counters_.state = RecordState::backfill;
  attempt_.tried_archive = true;
  auto source = list_source();
  if (!source) {
    return turn(Cause::no_archive, std::move(source).error());
  }
  attempt_.listed_archive = true;
  History history = History::same;
  if (position_.anchor() && position_.overlap() == nullptr && !attempt_.verified) {
    VARVE_ASSIGN(history, identify(&*source, std::nullopt));
  }
  if (history == History::unchecked) {
    VARVE_ASSIGN(source, list_source());  // the compared rows may have expired meanwhile
  }
  VARVE_TRY(check_place_by_archive(*source));
  VARVE_TRY(find_start(*source));
  if (position_.overlap() != nullptr && position_.seq()) {
    position_.advance_to(unwanted_seq());
  }
  VARVE_TRY(accept(history));
  VARVE_TRY(inherit_gaps(source->gaps(), reached()));
  position_.begin_backfill(source->last_seq());
  while (position_.seq() && *position_.seq() < source->last_seq()) {
    const model::Stretch next = model::next_stretch(
        model::cursor_before(*position_.seq() + 1, source->extent()), source->extent());
    if (next.how.kind != model::Continuity::Kind::hole) {
      VARVE_TRY(copy_run(*source, std::min(next.last, source->last_seq())));
      continue;
    }
    const model::Gap& gap = next.how.gap;
    const auto since_us = gap.since_us ? gap.since_us : gap.until_us;
    VARVE_TRY(cross(
        {.cause = gap.recorded ? "the source has lost them" : "the source lacks their segments",
         .next_seq = *gap.last + 1,
         .next_us = gap.until_us,
         .is_listed = gap.recorded,
         .since_us = position_.overlap() != nullptr ? since_us : std::nullopt}));
    attempt_.skips_gap = false;
  }
  VARVE_TRY(position_.end_backfill());
  if (position_.overlap() != nullptr && !position_.seq() && !attempt_.skips_gap) {
    return turn(Cause::no_overlap);  // nothing that recent is sealed, and the stream was tried
  }
  return {};
}

// Turns a time into a seq, and handles a position before the source's first row.
Flow<> Recorder::find_start(SourceArchive& source) {
  if (source.empty()) {
    return {};
  }
  const std::optional<std::int64_t> time = position_.seq() ? std::nullopt : position_.time();
  const Overlap* const overlap = position_.overlap();
  const bool starts_later =
      time ? is_much_later(source.first_time_us(), *time)
           : model::check_cursor({.last = position_.seq().value_or(0)}, source.extent()).kind ==
                 model::Continuity::Kind::missing;
  if (starts_later && !attempt_.skips_gap && (overlap == nullptr || !overlap->is_seeking())) {
    VARVE_TRY(cross({"they were removed from the source", source.first_seq(),
                     clamped_time(source.first_time_us())}));
  }
  // By its own clock, the source has kept everything since the last row.
  if (time && overlap != nullptr && host().name == position_.note().source &&
      source.first_time_us() <= position_.complete_us()) {
    attempt_.known_from_us = attempt_.known_from_us.value_or(*time);
  }
  if (time) {
    VARVE_ASSIGN(const auto first, source.seq_at(*time));
    if (first) {
      // If a rewind finds a recorded event after a gap, that gap has cost it nothing.
      const bool seeks = overlap != nullptr && overlap->is_seeking();
      const std::uint64_t from = seeks ? *first : source.start_with_gap(*first, *time);
      position_.advance_to(std::max<std::uint64_t>(from, 1) - 1);
    }
  }
  attempt_.skips_gap = attempt_.skips_gap && !position_.seq();
  return {};
}

void Recorder::announce_backfill(const SourceArchive& source, std::uint64_t first,
                                 std::uint64_t last) {
  const std::uint64_t bytes = source.size_bytes(first, last);
  options_.notify(base::format("backfilling seq {} to {} from the server's archive: up to {}",
                               first, last, size_in_words(bytes)));
  const Retention& keep = options_.keep;
  std::uint64_t removed =
      keep.age ? source.size_bytes(first, last, world_.environment.now_us() - keep.age->count())
               : 0;
  if (keep.bytes && filter_.empty()) {
    removed = std::max(removed, bytes - std::min(bytes, *keep.bytes));
  }
  if (removed > bytes / 2) {
    options_.notify(
        base::format("warning: --keep will remove {:.0f} % of this backfill, in whole segments; to "
                     "fetch less, begin a "
                     "new archive with a later --from",
                     100 * static_cast<double>(removed) / static_cast<double>(bytes)));
  }
}

Flow<> Recorder::copy_run(SourceArchive& source, std::uint64_t last_seq) {
  if (last_seq < source.first_seq()) {
    position_.advance_to(last_seq);
    return {};
  }
  Predicate predicate;
  predicate.terms = filter_.terms();
  predicate.seq_first = std::max(*position_.seq() + 1, source.first_seq());
  predicate.seq_last = last_seq;
  announce_backfill(source, *predicate.seq_first, last_seq);
  // A scan leaves out the segments that the source removes meanwhile.
  std::optional<std::int64_t> listed_us;
  const auto check_skip = [&](std::uint64_t next) -> Flow<> {
    const std::uint64_t from = std::max(*position_.seq() + 1, source.first_seq());
    const bool is_due = filter_.empty() || !listed_us || next > last_seq ||
                        world_.steady_us() - *listed_us > k_relisting_interval_us;
    if (next <= from || source.segment_of(from) == source.segment_of(next) || !is_due) {
      return {};
    }
    listed_us = world_.steady_us();
    VARVE_ASSIGN(const auto gap, source.removed_after(from - 1));
    if (gap) {
      VARVE_TRY(cross({"they were removed from the source during the backfill",
                       std::min(gap->last.value_or(next - 1) + 1, next)}));
      attempt_.skips_gap = false;
    }
    return {};
  };
  std::optional<Hole> damage;
  const auto copy = [&](std::span<const jss::Event> events) -> Flow<> {
    if (damage) {
      damage->next_seq = events.front().seq;
      VARVE_TRY(record_gap(*std::exchange(damage, std::nullopt)));
    }
    VARVE_TRY(check_skip(events.front().seq));
    const std::uint64_t rows_before = counters_.recorded;
    Flow<> offered;
    for (auto event = events.begin(); event != events.end() && offered && !position_.at_limit();
         ++event) {
      offered = position_.offer(*event);
    }
    VARVE_TRY(position_.commit());
    counters_.backfilled += counters_.recorded - rows_before;
    if (counters_.recorded != rows_before) {
      hosts_.progressed();
      counters_.stalled = counters_.key_refused = 0;
    }
    watch_rewind(counters_.recorded != rows_before);
    VARVE_TRY(repeat_takedowns());
    return finished()              ? turn(Cause::finished)
           : filter_.is_outdated() ? turn(Cause::accounts_changed)
                                   : offered;
  };
  std::function<void(const Error&)> skipped;
  if (attempt_.skips_damage) {
    skipped = [&](const Error& fault) { damage = Hole{"they are damaged (" + fault.text() + ")"}; };
  }
  Flow<> copied;
  const Result<void> read = source.read(
      predicate,
      [&](std::span<const jss::Event> events) -> Result<bool> {
        copied = copy(events);
        return copied.has_value();
      },
      skipped);
  VARVE_TRY(Flow<>(copied));
  if (!read && read.error().code == ErrorCode::damaged && !attempt_.skips_damage) {
    Error error = read.error();
    if (!options_.allow_gap) {
      error.message += "; pass --allow-gap to continue without the damaged rows";
    }
    if (!hosts_.report_lack(counters_.last_time_us, false)) {
      return turn(Cause::events_missing, std::move(error));
    }
    attempt_.skips_damage = true;
    return turn(options_.allow_gap ? Cause::history_needed : Cause::fatal, std::move(error));
  }
  VARVE_TRY(Result<void>(read));
  if (damage) {
    damage->next_seq = last_seq + 1;
    VARVE_TRY(record_gap(*damage));
  }
  VARVE_TRY(check_skip(last_seq + 1));
  position_.advance_to(last_seq);
  return {};
}

Flow<> Recorder::bridge(const Error& archive_error) {
  const bool rewinds = position_.overlap() != nullptr;
  if ((!attempt_.too_old_at && !rewinds) || (rewinds && attempt_.skips_gap)) {
    return {};  // the stream may reach back far enough, and is checked for that
  }
  if (!rewinds && position_.has_rows() && was_quiet() && !attempt_.foreign) {
    return turn(Cause::seqs_unusable);
  }
  const std::optional<std::uint64_t> seq = position_.seq();
  std::optional<RowMark> oldest;
  if (!rewinds) {
    VARVE_ASSIGN(oldest, host().subscriber.first_event(k_min_time_cursor, k_anchor_wait_us));
    if (seq && oldest && oldest->seq <= *seq + 1 && !std::exchange(attempt_.skips_anchor, true)) {
      return {};
    }
  }
  // The events may well be in the archive, so they are not given up.
  const bool is_refused =
      archive_error.system_errno == EACCES && !host().subscriber.remote().api_key.empty();
  if (is_refused || may_list_later(archive_error)) {
    return std::unexpected(archive_error);
  }
  if (rewinds) {
    return turn(Cause::no_overlap);
  }
  return cross({"they are too old for the stream, and the server's archive cannot be read (" +
                    archive_error.message + ")",
                oldest && oldest->seq != 0 ? std::optional(oldest->seq) : std::nullopt,
                oldest ? std::optional(oldest->time_us) : std::nullopt, true});
}

// For a stream that did not begin with the anchor. `first` is absent if it is silent. The legacy
// stream raises an old cursor silently, and a server without a look-back ignores every cursor.
Flow<> Recorder::check_stream(const std::optional<RowMark>& first) {
  const std::optional<std::uint64_t> seq = position_.seq();
  const Overlap* const overlap = position_.overlap();
  if (!seq) {
    const bool is_late =
        first ? first->time_us > *position_.time() + options_.rewind.count() : is_legacy();
    const bool is_proven_otherwise = overlap != nullptr && (overlap->is_seeking() || !is_legacy());
    return is_late && !is_proven_otherwise ? check_reach(first) : Flow<>();
  }
  auto source = list_source();
  History history = History::same;
  if (position_.anchor() && overlap == nullptr && !attempt_.verified) {
    VARVE_ASSIGN(history, identify(source ? &*source : nullptr, first));
  }
  if (!first || first->seq > *seq + 1) {
    if (source && *seq < source->last_seq()) {
      return turn(Cause::history_needed);
    }
    VARVE_TRY(check_reach(first));
  }
  if (history == History::unchecked && !source && may_list_later(source.error())) {
    return std::unexpected(source.error());
  }
  return accept(history);
}

// `varve serve` answers a time within a gap with the next event, and names the gap only for a seq.
Flow<> Recorder::check_time_cursor(std::uint64_t next_seq) {
  const Overlap* const overlap = position_.overlap();
  const std::optional<std::int64_t> time = position_.seq() ? std::nullopt : position_.time();
  if (!time || next_seq <= 1 || attempt_.skips_gap ||
      (overlap != nullptr && overlap->is_seeking())) {
    return {};
  }
  const Subscriber& stream = host().subscriber;
  // An idle server would let the next probe wait.
  VARVE_ASSIGN(const auto last, stream.first_event(next_seq - 1, k_anchor_wait_us));
  if (!last || last->time_us <= *time) {
    return {};
  }
  VARVE_ASSIGN(const auto first, stream.first_event(time_cursor(*time), k_anchor_wait_us));
  if (!first || first->seq <= 1 || first->time_us <= *time) {
    return {};
  }
  const auto before = stream.first_event(first->seq - 1, k_anchor_wait_us, Subscriber::AtGap::fail);
  if (before) {
    return {};
  }
  if (before.error().reason != model::k_gap_reason) {
    return std::unexpected(before.error());
  }
  // A gap before all events is left to check_reach().
  VARVE_ASSIGN(const auto oldest, stream.first_event(k_min_time_cursor, k_anchor_wait_us));
  return oldest && oldest->seq < first->seq ? host_fault(before.error().message, Cause::too_old)
                                            : Flow<>();
}

// Whether the stream could have replayed the events after the position.
Flow<> Recorder::check_reach(const std::optional<RowMark>& first) {
  const std::int64_t wait_us = first ? in_us(options_.silence) : k_anchor_wait_us;
  auto probed = host().subscriber.first_event(k_min_time_cursor, wait_us, Subscriber::AtGap::fail);
  if (!probed && probed.error().reason == model::k_gap_reason) {
    return {};  // a server that reports its gaps would have reported one after the position
  }
  VARVE_ASSIGN(std::optional<RowMark> oldest, std::move(probed));
  if (first && (!oldest || first->seq < oldest->seq)) {
    oldest = first;
  }
  if (!oldest) {
    return {};  // the host has no events at all
  }
  const std::optional<std::uint64_t> seq = position_.seq();
  if (seq ? oldest->seq <= *seq + 1
          : oldest->time_us <= *position_.time() + options_.rewind.count()) {
    return {};
  }
  if (was_quiet() && oldest->time_us <= position_.note().quiet_until_us) {
    return {};
  }
  if (position_.overlap() != nullptr && !seq) {
    attempt_.outdated = true;
    return turn(Cause::no_overlap);
  }
  return cross({"the source does not replay them",
                oldest->seq != 0 ? std::optional(oldest->seq) : std::nullopt, oldest->time_us,
                !host().has_listed_archive && position_.has_rows()});
}

// Succeeds once the events are given up. The position is then after them, if their end is known.
Flow<> Recorder::cross(const Hole& hole) {
  const jss::RecordNote& note = position_.note();
  const bool was_requested = (!options_.from.empty() && counters_.last_seq == 0) || note.from_seq;
  const bool is_by_seq = position_.has_rows() && position_.overlap() == nullptr;
  if (is_by_seq && !attempt_.verified && !hole.is_listed && hole.next_us &&
      (attempt_.foreign ? *hole.next_us < position_.complete_us()
                        : is_much_later(position_.complete_us(), *hole.next_us))) {
    attempt_.is_other_log = true;
    return obey(SourceFacts{.is_renumbered = true, .is_foreign = attempt_.foreign},
                "it numbers its events differently");
  }
  VARVE_ASSIGN(const auto accepted, archive_.gaps());
  const model::Gap gap = gap_of(hole);
  const auto covers_it = [&](const model::Gap& one) {
    // An archive that has only a history knows none of the stream's seqs, so the times decide.
    const bool lasts_as_long =
        !position_.has_rows() && !gap.first && gap.until_us && one.until_us >= gap.until_us;
    return one.source == gap.source && one.since_us == gap.since_us &&
           (one.last ? one.covers(gap) : lasts_as_long);
  };
  if (std::ranges::any_of(accepted, covers_it)) {
    last_gap_ = gap;  // an earlier run accepted it, and no row has followed
  } else if (!position_.has_rows() && hole.is_listed) {
    VARVE_TRY(record_gap(hole));  // a new copy takes the source as it is
  } else if (!position_.has_rows() && was_requested && !hole.doubtful) {
    const bool wants_all = note.from_seq && *note.from_seq <= 1;
    if (!(wants_all && hole.next_seq <= 1U) && !std::exchange(reported_late_start_, true)) {
      options_.notify(base::format(
          "warning: the source begins later than --from, at {}; earlier events are missing",
          hole.next_seq ? base::format("seq {}", *hole.next_seq)
                        : time_in_words(hole.next_us.value_or(0))));
    }
  } else {
    const std::optional<std::uint64_t> seq = position_.seq();
    std::string what =
        seq && hole.next_seq
            ? base::format("the events with seq {} to {}", *seq + 1, *hole.next_seq - 1)
            : "the events after " + time_in_words(position_.has_rows()
                                                      ? position_.complete_us()
                                                      : position_.time().value_or(0));
    what += " are missing: " + hole.cause;
    const char* const remedy = hole.remedy != nullptr ? hole.remedy
                               : attempt_.needs_key   ? k_key_remedy
                               : attempt_.foreign && !attempt_.verified
                                   ? "pass --switch-source if this is another server"
                                   : nullptr;
    what += remedy != nullptr ? base::format("; {}", remedy) : "";
    if (!hosts_.report_lack(hole.next_us.value_or(INT64_MAX), hole.doubtful)) {
      return turn(Cause::events_missing,
                  source_error(ENOENT, model::k_gap_reason, what, host().name));
    }
    if (!options_.allow_gap) {
      return turn(Cause::fatal, source_error(ENOENT, model::k_gap_reason,
                                             what + (remedy != nullptr ? ", or" : ";") +
                                                 " pass --allow-gap to continue without them",
                                             host().name));
    }
    VARVE_TRY(record_gap(hole));
  }
  attempt_.skips_gap = true;
  if (hole.next_seq && position_.seq()) {
    position_.advance_to(*hole.next_seq - 1);
  }
  return {};
}

model::Gap Recorder::gap_of(const Hole& hole) const {
  model::Gap gap{.until_us = hole.next_us, .cause = hole.cause, .source = host().name};
  gap.since_us = position_.has_rows() ? std::optional(position_.complete_us()) : position_.time();
  if (hole.since_us && hole.next_us < gap.since_us) {
    gap.since_us = std::min(gap.since_us, hole.since_us);
  }
  if (position_.seq() && position_.overlap() == nullptr) {
    // A history may have taken the first seqs. A gap that included them would hide their loss.
    const std::uint64_t first =
        std::max(position_.row_seq(*position_.seq() + 1), counters_.last_seq + 1);
    gap.first = first;
    if (hole.next_seq) {
      gap.last = std::max(position_.row_seq(*hole.next_seq - 1), first);
    }
  }
  return gap;
}

Result<void> Recorder::record_gap(const Hole& hole) {
  const model::Gap gap = gap_of(hole);
  if (std::exchange(last_gap_, gap) == gap) {
    return {};
  }
  return list_gap(gap, hole.is_unwitnessed);
}

// A quiet time does not count, because a host is also silent while it lacks its source.
Recorder::Reached Recorder::reached() const {
  return {position_.has_rows() ? counters_.last_time_us.load() : position_.note().from_time_us,
          position_.seq()};
}

bool Recorder::Reached::precedes(const model::Gap& upstream_gap) const {
  if (time_us) {
    return *time_us < jss::end_of_upstream_gap(upstream_gap);
  }
  return !upstream_gap.last || seq < upstream_gap.last;
}

// As a mirror does, it continues without --allow-gap, because it gets all that the host has.
Result<void> Recorder::inherit_gaps(std::span<const model::Gap> gaps, const Reached& from) {
  for (const model::Gap& named : gaps) {
    if (!jss::is_upstream_gap(named) || !from.precedes(named)) {
      continue;
    }
    // Its numbers are the host's.
    const model::Gap gap{.since_us = named.since_us,
                         .until_us = named.until_us,
                         .cause = jss::k_upstream_gap_cause,
                         .source = host().name};
    VARVE_ASSIGN(const auto listed, archive_.gaps());
    if (!std::ranges::contains(listed, gap.id(), &model::Gap::id)) {
      VARVE_TRY(list_gap(gap, false));
    }
  }
  return {};
}

Result<void> Recorder::list_gap(const model::Gap& gap, bool is_unwitnessed) {
  std::string remedy;
  if (options_.orders != nullptr) {
    remedy = "";  // the order for this gap reports what is left to do
  } else if (!options_.accounts) {
    remedy = is_unwitnessed
                 ? "; " + unwitnessed_advice(options_, host().spares)
                 : "; `record --refetch gaps` repairs the records from a server that has them";
  } else if (is_unwitnessed) {
    VARVE_TRY(history_.refetch_all());
    remedy = "; the accounts' servers are asked instead";
  } else {
    remedy = "; `--refetch all` repairs the records from the accounts' servers";
  }
  VARVE_TRY(archive_.record_gap(gap));
  ++counters_.gaps;
  options_.notify("warning: " + host().name + ": " + gap.text() + "; continuing without them" +
                  remedy);
  return {};
}

}  // namespace varve::serve
