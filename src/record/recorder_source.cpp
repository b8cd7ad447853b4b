// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a host continues the archive by its seqs, and whether the archive ends in a download.

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/format.hpp"
#include "record/history/download_signs.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

using model::History;
using model::Witness;

// How far before the last row a host is compared. The first is more than a server loses in a crash;
// the others serve where that row is too old or compacted.
constexpr std::array<std::uint64_t, 4> k_compared_distances{16'384, 8'192, 512, 0};
// A server streams the rows of a block before it writes them, and a block has at most so many.
constexpr std::uint64_t k_max_crashed_rows = 4096;

}  // namespace

// The host's first row from this seq on.
Flow<std::optional<RowMark>> Recorder::row_of_host(SourceArchive* source, std::uint64_t seq) {
  if (source != nullptr && !source->empty() && seq <= source->last_seq()) {
    VARVE_ASSIGN(const auto row, source->row_near(seq));
    return row;
  }
  VARVE_ASSIGN(const auto row, host().subscriber.first_event(seq, k_anchor_wait_us));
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
      contradiction = base::format("its event with seq {} differs from the recorded one", row->seq);
    }
  }
  if (found.distant == Witness::gone && last && last->seq > anchor.seq && attempt_.foreign) {
    VARVE_ASSIGN(const auto recent, archive_.marks({}, options_.window_rows, true));
    if (is_much_later(anchor.time_us, last->time_us) ||
        std::ranges::find(recent, last->content, &RowMark::content) != recent.end()) {
      found.distant = Witness::differs;
      contradiction =
          base::format("its seq {} is not newer than the recorded seq {}", last->seq, anchor.seq);
    }
  }
  const History history = model::judge_history(found);
  // The rows before a recent rewind have other seqs, so the distant row may be a close one.
  const std::uint64_t exact_from = position_.note().exact_from_seq.value_or(0);
  const bool has_rewound =
      exact_from != 0 && counters_.last_seq < exact_from + k_compared_distances.front();
  attempt_.is_other_log = history != History::same && found.distant != Witness::same;
  const bool may_have_crashed = host().name == position_.note().source && compared &&
                                *compared + k_max_crashed_rows > anchor.seq;
  VARVE_TRY(obey(SourceFacts{.history = history,
                             .is_foreign = attempt_.foreign && found.distant != Witness::same,
                             .may_switch = options_.switch_source,
                             .has_rewound = has_rewound,
                             .may_have_crashed = may_have_crashed},
                 contradiction));
  return history;
}

// Whether the host has every recorded event that a crash can have undone, close to its old seq.
// A crash changes the order of the accounts, but not that of one account's events.
Result<bool> Recorder::has_moved_events() {
  const jss::RecordNote& note = position_.note();
  const std::uint64_t last_seq = position_.anchor().value_or(RowMark()).seq;
  const auto earliest = [](std::uint64_t seq) { return seq - std::min(seq, k_max_crashed_rows); };
  std::multimap<std::uint64_t, std::uint64_t> awaited;  // the old seqs, by content
  std::uint64_t first_seq = last_seq;
  Predicate recent;
  recent.seq_first =
      std::max(earliest(position_.row_seq(last_seq)) + 1, note.exact_from_seq.value_or(0));
  VARVE_TRY(archive_.scan(recent, k_max_crashed_rows, false, [&](const jss::Event& row) {
    // A resync is the server's own work, which it need not repeat.
    if (!note.is_unplaced(row.seq) && !is_sync(row.kind) &&
        !is_kind(row.kind, jss::Kind::create_resync)) {
      const std::uint64_t seq = row.seq - static_cast<std::uint64_t>(note.seq_offset);
      awaited.emplace(RowMark::of(row).content, seq);
      first_seq = std::min(first_seq, seq);
    }
  }));
  if (awaited.empty()) {
    return false;
  }
  // A slow stream would take hours to pass all those seqs. Its new events end the search, once the
  // server has stopped repeating recorded ones.
  const std::int64_t now_us = world_.environment.now_us();
  std::int64_t found_us = world_.steady_us();
  std::map<std::uint64_t, std::uint64_t> reached;  // the last old seq that was found, by account
  const auto search = [&](const jss::Event& event) {
    const auto [from, to] = awaited.equal_range(RowMark::of(event).content);
    const auto old = std::find_if(from, to, [&](const auto& one) {
      return std::max(one.second, event.seq) - std::min(one.second, event.seq) <=
             k_max_crashed_rows;
    });
    if (old != to) {
      if (std::exchange(reached[account_hash(event)], old->second) > old->second) {
        return false;
      }
      awaited.erase(old);
      found_us = world_.steady_us();
    }
    const std::int64_t patience_us =
        event.witnessed_at > now_us ? k_anchor_wait_us : in_us(options_.silence);
    return !awaited.empty() && event.seq < last_seq + k_max_crashed_rows &&
           world_.steady_us() - found_us < patience_us;
  };
  // The stream may no longer reach back so far, but it has just supplied the compared row.
  const Subscriber& stream = host().subscriber;
  const std::uint64_t from_seq = std::max<std::uint64_t>(earliest(first_seq), 1);
  VARVE_ASSIGN(const auto oldest, stream.first_event(from_seq, k_anchor_wait_us));
  VARVE_TRY(stream.sample(oldest ? from_seq : k_min_time_cursor, k_anchor_wait_us, search));
  return awaited.empty();
}

Flow<> Recorder::obey(SourceFacts facts, const std::string& contradiction) {
  switch (judge_source(facts)) {
    case SourceRuling::probe_moved: {
      VARVE_ASSIGN(facts.has_moved_events, has_moved_events());
      return obey(facts, contradiction);
    }
    case SourceRuling::resume:
      return {};
    case SourceRuling::refuse:
      return refuse(contradiction);
    case SourceRuling::warn_and_rewind:
      if (facts.may_switch && facts.history == History::another_store) {
        options_.notify(host().name +
                        " has another log than the recorded one; switching to it, rewinding by "
                        "time and keeping all recorded rows");
      } else {
        options_.notify(
            base::format("warning: {} no longer has the recorded event at its seq {}, as after a "
                         "crash or a restore; rewinding by time and keeping all recorded rows",
                         host().name, position_.anchor().value_or(RowMark()).seq));
      }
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

// One sign of a download is enough here, because a mistake only makes the recorder wait.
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
      base::format("warning: the start, seq {}, is beyond the end of {}; recording from now on",
                   from, host().name));
  connection_.cursor.reset();
  VARVE_TRY(position_.start_live(connection_.opened_at_us));
  return {};
}

}  // namespace varve::serve
