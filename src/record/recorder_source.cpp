// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a host continues the archive: by its seqs, by time, or not at all.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "record/history/download_signs.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

using model::History;
using model::Witness;

// How far before the last row a host is compared. The first is more than a server loses in a crash;
// the others serve where that row is too old or compacted.
constexpr std::array<std::uint64_t, 4> k_compared_distances{16'384, 8'192, 512, 0};
// A download is followed by the events that arrived during it, under later times. Both have ended
// this long after any downloaded row.
constexpr std::int64_t k_max_download_us = in_us(std::chrono::days(7));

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
      is_live = is_earlier && (is_replacement(row.kind) || is_kind(row.kind, jss::Kind::identity));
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

// The host's first row from this seq on.
Flow<std::optional<RowMark>> Recorder::row_of_host(SourceArchive* source, std::uint64_t seq) {
  if (source != nullptr && !source->empty() && seq <= source->last_seq()) {
    VARVE_ASSIGN(const auto row, source->row_near(seq));
    return row;
  }
  auto probed = host().subscriber.first_event(seq, k_anchor_wait_us);
  if (!probed && probed.error().reason == model::k_gap_reason) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const auto row, std::move(probed));
  return row;
}

// `last`: the host's row at the anchor's seq, or one close to it.
Flow<Witness> Recorder::compare_last(SourceArchive* source, const std::optional<RowMark>& last) {
  const RowMark& anchor = *position_.anchor();
  if (last && last->seq <= anchor.seq) {
    return last->seq == anchor.seq && anchor.is_repeated_by(*last) ? Witness::same
                                                                   : Witness::differs;
  }
  if (source != nullptr && anchor.seq <= source->last_seq()) {
    return model::witness_of_absent(anchor.seq, anchor.time_us, source->extent());
  }
  const bool was_asked_for = position_.seq() == anchor.seq && !attempt_.skips_anchor &&
                             position_.expects_anchor(is_legacy());
  if (!was_asked_for) {
    return Witness::gone;
  }
  // The anchor was accepted, so an event that is rejected in its place is another one.
  if (attempt_.began_with_rejection) {
    return Witness::differs;
  }
  // Only sealed rows are compacted, so a host that has an older row must have the anchor.
  VARVE_ASSIGN(const auto row, row_of_host(source, anchor.seq));
  if (row && row->seq == anchor.seq) {
    return anchor.is_repeated_by(*row) ? Witness::same : Witness::differs;
  }
  if (source != nullptr && !source->empty()) {
    return Witness::differs;
  }
  VARVE_ASSIGN(const auto oldest, row_of_host(nullptr, k_min_time_cursor));
  return oldest && oldest->seq < anchor.seq ? Witness::differs : Witness::gone;
}

Flow<Witness> Recorder::compare_nearest(SourceArchive& source) {
  const RowMark& anchor = *position_.anchor();
  VARVE_ASSIGN(const auto row, source.row_before(anchor.seq));
  if (!row) {
    return Witness::gone;
  }
  VARVE_ASSIGN(const auto recorded, position_.recorded_near(row->seq));
  if (recorded && recorded->seq == row->seq) {
    return recorded->content == row->content ? Witness::same : Witness::differs;
  }
  // A filter or a compaction explains that the archive lacks the row, but not that it is newer.
  return row->time_us > anchor.time_us ? Witness::differs : Witness::gone;
}

// Collects the witnesses for model::judge_history(). Cause::seqs_unusable if the log went back: a
// server streams rows before they are durable, and numbers them again after a crash.
Flow<History> Recorder::identify(SourceArchive* source, const std::optional<RowMark>& first) {
  const RowMark anchor = *position_.anchor();
  const bool is_sealed = source != nullptr && anchor.seq <= source->last_seq();
  std::optional<RowMark> last = first;
  if (is_sealed && (!first || first->seq > anchor.seq)) {
    VARVE_ASSIGN(last, source->row_near(anchor.seq));
  }
  model::Witnesses found;
  VARVE_ASSIGN(found.last, compare_last(source, last));
  if (found.last == Witness::gone && is_sealed) {
    VARVE_ASSIGN(found.nearest, compare_nearest(*source));
  }
  std::string contradiction;
  std::optional<std::uint64_t> compared;
  for (const std::uint64_t distance : k_compared_distances) {
    if (found.last == Witness::same || found.distant != Witness::gone) {
      break;
    }
    VARVE_ASSIGN(const auto recorded,
                 position_.recorded_near(anchor.seq - std::min(distance, anchor.seq)));
    if (!recorded || std::exchange(compared, recorded->seq) == recorded->seq) {
      continue;
    }
    VARVE_ASSIGN(const auto row, row_of_host(source, recorded->seq));
    if (row && row->seq == recorded->seq) {
      found.distant = row->content == recorded->content ? Witness::same : Witness::differs;
      contradiction = fmt::format("its event with seq {} differs from the recorded one", row->seq);
    }
  }
  if (found.distant == Witness::gone && last && last->seq > anchor.seq && attempt_.foreign) {
    VARVE_ASSIGN(const auto recent, archive_.marks({}, options_.window_rows, true));
    if (is_much_later(anchor.time_us, last->time_us) ||
        std::ranges::find(recent, last->content, &RowMark::content) != recent.end()) {
      found.distant = Witness::differs;
      contradiction =
          fmt::format("its seq {} is not newer than the recorded seq {}", last->seq, anchor.seq);
    }
  }
  const History history = model::judge_history(found);
  // The rows before a recent rewind have other seqs, so the distant row may be a close one.
  const std::uint64_t exact_from = position_.note().exact_from_seq.value_or(0);
  const bool has_rewound =
      exact_from != 0 && counters_.last_seq < exact_from + k_compared_distances.front();
  attempt_.is_other_log = history != History::same && found.distant != Witness::same;
  VARVE_TRY(obey(SourceFacts{.history = history,
                             .is_foreign = attempt_.foreign && found.distant != Witness::same,
                             .may_switch = options_.switch_source,
                             .has_rewound = has_rewound},
                 contradiction));
  return history;
}

Flow<> Recorder::obey(const SourceFacts& facts, const std::string& contradiction) {
  switch (judge_source(facts)) {
    case SourceRuling::resume:
      return {};
    case SourceRuling::refuse:
      return refuse(contradiction);
    case SourceRuling::warn_and_rewind:
      options_.notify(
          fmt::format("warning: {} no longer has the recorded event at its seq {}, as after a "
                      "crash or a restore; rewinding by time and keeping all recorded rows",
                      host().name, position_.anchor().value_or(RowMark()).seq));
      history_.cancel();
      break;
    case SourceRuling::rewind:
      break;
  }
  attempt_.foreign = facts.is_foreign;
  return turn(Cause::seqs_unusable);
}

// A host whose rows all lie after an accepted gap cannot be compared, and is accepted with it.
Flow<> Recorder::accept(History history) {
  const bool after_gap = position_.anchor() && position_.seq() > position_.anchor()->seq &&
                         last_gap_ && last_gap_->source == host().name;
  if (history == History::unchecked && !after_gap) {
    if (attempt_.foreign) {
      return refuse("it has none of the recorded events under their seqs");
    }
    // Only the lost note knew by how much the archive's seqs are ahead of the host's.
    const jss::RecordNote& note = position_.note();
    if ((note.source.empty() || note.may_be_outdated) && options_.allow_gap) {
      return turn(Cause::seqs_unusable);
    }
    options_.notify("warning: " + host().name +
                    " has no recorded event left to compare, so its identity is unchecked");
  }
  attempt_.verified = true;
  return {};
}

Result<bool> Recorder::ends_in_download() {
  if (!position_.has_rows() || position_.note().live_after_seq || was_quiet()) {
    return false;
  }
  const auto signs_from = [this](const Predicate& from) -> Result<DownloadSigns> {
    DownloadSigns signs;
    VARVE_TRY(
        archive_.read(from, [&](std::span<const jss::Event> rows) { return signs.add(rows); }));
    return signs;
  };
  // The caller may have lost its own note too, so the first rows must agree with it.
  if (options_.began_live) {
    VARVE_ASSIGN(const DownloadSigns start, signs_from({}));
    if (!start.is_download()) {
      return false;
    }
  }
  Predicate recent;
  recent.since_us = position_.complete_us() - k_max_download_us;
  VARVE_ASSIGN(const DownloadSigns end, signs_from(recent));
  return end.may_be_download();
}

// A silence may also be a stall. It is the live end if the host replays the last handled event, and
// then nothing that is wanted.
Flow<> Recorder::probe_live_end() {
  constexpr std::uint64_t k_max_probed_seqs = 65'536;
  const std::optional<std::uint64_t> seq = position_.seq();
  if (!seq) {
    return {};
  }
  bool is_at_end = false;
  const auto probed =
      host().subscriber.sample(*seq, k_anchor_wait_us, [&](const jss::Event& event) {
        is_at_end =
            event.seq <= *seq || (event.seq < *seq + k_max_probed_seqs &&
                                  !filter_.rows().wants(event.kind, event.did, event.collection));
        return is_at_end && event.witnessed_at < connection_.opened_at_us;
      });
  if (probed && is_at_end) {
    position_.reach_live();
    VARVE_TRY(position_.save_note());
  }
  return {};
}

Flow<> Recorder::check_place(SourceArchive* source) {
  const std::optional<std::int64_t> place_us = std::exchange(
      source != nullptr ? attempt_.unchecked_archive_us : attempt_.unchecked_stream_us,
      std::nullopt);
  if (!place_us) {
    return {};
  }
  VARVE_ASSIGN(
      const bool precedes,
      precedes_download(
          *place_us, options_.rewind.count(),
          [&](std::int64_t time_us, const Subscriber::Visitor& visit) -> Result<void> {
            if (source == nullptr) {
              VARVE_TRY(host().subscriber.sample(time_cursor(time_us), k_anchor_wait_us, visit));
              return {};
            }
            VARVE_ASSIGN(const auto seq, source->seq_at(time_us));
            return seq ? source->sample(*seq, visit) : Result<void>();
          }));
  return obey(RewindFacts{.precedes_download = precedes}, *place_us);
}

Flow<> Recorder::obey(RewindFacts facts, std::int64_t time_us) {
  const jss::RecordNote& note = position_.note();
  facts.is_same_log = !attempt_.is_other_log;
  facts.may_switch = options_.switch_source || !position_.has_rows();
  facts.wants_all =
      note.from_seq.value_or(UINT64_MAX) <= 1 || note.is_unplaced(1) || note.refetches_all();
  switch (judge_rewind(facts)) {
    case RewindRuling::rewind:
      return {};
    case RewindRuling::start_over:
      return turn(Cause::no_common_place);
    case RewindRuling::refuse:
      return turn(
          Cause::different_source,
          source_error(EEXIST, model::k_another_store_reason,
                       fmt::format("only {} can continue the backfill, because each server has the "
                                   "accounts in its own order; wait for it, or pass "
                                   "--switch-source to fetch all records again from this one",
                                   note.source.empty() ? "the archive's source" : note.source),
                       host().name));
    case RewindRuling::gap:
      break;
  }
  if (attempt_.foreign) {
    return refuse("it downloaded the accounts after the last recorded event");
  }
  attempt_.unchecked_stream_us = attempt_.unchecked_archive_us = std::nullopt;
  VARVE_TRY(cross({.cause = "the source downloaded the accounts only later",
                   .remedy = "pass --switch-source --refetch all to fetch all records again"}));
  attempt_.plans.clear();
  position_.begin_overlap({time_us - options_.rewind.count(), false});
  return turn(Cause::history_needed);
}

Flow<> Recorder::start_over() {
  // The position is given up only for a host that can supply everything.
  if (auto source = list_source(); !source) {
    VARVE_ASSIGN(const auto first, host().subscriber.first_event(1, k_anchor_wait_us));
    if (!first || first->seq != 1) {
      Error& error = source.error();
      error.message =
          fmt::format("starting over needs this server's archive: {}{}{}", error.message,
                      attempt_.needs_key ? "; " : "", attempt_.needs_key ? k_key_remedy : "");
      return turn(may_list_later(error) ? Cause::lost : Cause::different_source, std::move(error));
    }
  }
  options_.notify("warning: " + host().name +
                  " cannot continue at the last row; starting over: recording its live stream, and "
                  "fetching all earlier records again");
  attempt_.plans.clear();
  attempt_.too_old_at.reset();
  attempt_.unchecked_stream_us = attempt_.unchecked_archive_us = std::nullopt;
  VARVE_TRY(position_.start_over());
  history_.cancel();
  return {};
}

// A server answers a seq that it has not reached with its live events.
Flow<> Recorder::check_start(const std::optional<RowMark>& first) {
  const std::uint64_t from = position_.note().from_seq.value_or(0);
  if (position_.has_rows() || from <= attempt_.sealed_seq + 1 || position_.seq() != from - 1) {
    return {};
  }
  std::optional<RowMark> seen = first;
  for (const std::uint64_t cursor : {from - 1, k_min_time_cursor}) {
    if (!seen) {
      VARVE_ASSIGN(seen, row_of_host(nullptr, cursor));
    }
  }
  if (!seen || seen->seq == 0 || seen->seq >= from - 1) {
    return {};
  }
  options_.notify(
      fmt::format("warning: the start, seq {}, is beyond the end of {}; recording from now on",
                  from, host().name));
  connection_.cursor.reset();
  VARVE_TRY(position_.start_live(connection_.opened_at_us));
  return {};
}

}  // namespace varve::serve
