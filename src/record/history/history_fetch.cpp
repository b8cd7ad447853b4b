// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/history_fetch.hpp"

#include <cerrno>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "jss/payload/gap_notice.hpp"
#include "jss/payload/identifiers.hpp"
#include "model/continuity.hpp"
#include "record/decisions.hpp"
#include "record/history/download_signs.hpp"
#include "record/recorder.hpp"
#include "remote/remote_scan.hpp"

namespace varve::serve {

namespace {

// A server may need long to search its log for a rare event. In units of RecordOptions::silence.
constexpr std::int64_t k_replay_timeouts = 10;

std::unexpected<Error> with_key_remedy(Error error) {
  error.message += error.system_errno == EACCES ? base::format("; {}", k_key_remedy) : "";
  return std::unexpected(std::move(error));
}

}  // namespace

HistoryFetch::HistoryFetch(RecordWorld& world, Subscriber& server, const RecordOptions& options,
                           Terms terms)
    : world_(world), server_(server), options_(options), terms_(std::move(terms)) {
  server_.watch_gaps(std::bind_front(&HistoryFetch::note_upstream_gap, this));
}

// Every stream names all of them, so find_tip() brings those of the sealed segments too.
void HistoryFetch::note_upstream_gap(const model::Gap& gap) {
  const std::int64_t until_us = jss::end_of_upstream_gap(gap);
  if (std::ranges::any_of(terms_.spans, [&](const TimeSpan& one) {
        return one.since_us < until_us && gap.since_us <= one.until_us;
      })) {
    log_.lacks_before(until_us);
  }
}

std::unexpected<Error> HistoryFetch::fault(const char* message) const {
  return fail(ErrorCode::io, "network", message, server_.address().server.archive_url());
}

std::int64_t HistoryFetch::end_us() const {
  const std::int64_t margin_us = options_.rewind.count();
  return std::min(span().until_us, INT64_MAX - margin_us) + margin_us;
}

Result<void> HistoryFetch::find_tip(std::uint64_t sealed_seq) {
  const auto note = [this](const jss::Event& event) {
    tip_.seq = event.seq;
    tip_.time_us = event.witnessed_at;
    tip_did_ = event.did;
    tip_collection_ = event.collection;
    return true;
  };
  const auto note_one = [&](const jss::Event& event) { return !note(event); };
  // That spares an idle server two waits, unless its last event is gone.
  if (terms_.server_names_gaps) {
    VARVE_ASSIGN(const auto next_seq, server_.stated_next_seq());
    if (next_seq > 1U) {
      VARVE_ASSIGN(const bool has_last, server_.sample(*next_seq - 1, k_anchor_wait_us, note_one));
      if (has_last) {
        return {};
      }
    }
  }
  std::int64_t until_us = INT64_MIN;  // a server that still replays by then may be busy after all
  bool has_gone_back = false;
  // An idle server is at its end if it replays a known event and nothing after it.
  for (std::uint64_t from = std::max<std::uint64_t>({terms_.known_seq, sealed_seq, 1});;
       from = tip_.seq) {
    if (world_.steady_us() >= until_us) {
      VARVE_ASSIGN(const bool is_busy, server_.sample(std::nullopt, k_anchor_wait_us, note_one));
      if (is_busy) {
        return {};
      }
      until_us = world_.steady_us() + in_us(options_.silence);
    }
    tip_.seq = 0;
    const auto note_more = [&](const jss::Event& event) {
      return note(event) && (event.seq == from || world_.steady_us() < until_us);
    };
    // The event before a gap must not pass for the last one.
    VARVE_TRY(server_.sample(from, k_anchor_wait_us, note_more, Subscriber::AtGap::fail));
    // An archive that has lost its note may know a seq that the server has not reached.
    if (tip_.seq == 0 && sealed_seq != 0 && from > sealed_seq &&
        !std::exchange(has_gone_back, true)) {
      VARVE_TRY(server_.sample(sealed_seq, k_anchor_wait_us, note_one));
      if (tip_.seq != 0) {
        continue;
      }
    }
    if (tip_.seq == 0) {
      return fault("the server's stream is silent");
    }
    if (tip_.seq <= from) {
      return {};
    }
  }
}

Result<void> HistoryFetch::take(const jss::Event& row) {
  if (row.seq <= read_seq_) {
    return {};
  }
  if (row.seq > last_seq_ || row.witnessed_at > end_us()) {
    last_seq_ = read_seq_;  // the next span may need this row
    return {};
  }
  is_in_span_ = is_in_span_ || row.witnessed_at >= span().since_us;
  // The span's end may cut off such a resync, whose missing records would then look deleted.
  const bool is_late_sync = is_sync(row.kind) && row.witnessed_at > span().until_us;
  if (is_in_span_ && !is_late_sync && terms_.scope.includes(row)) {
    const Result<void> visited = terms_.visit(row);
    can_resume_ = visited.has_value();  // that failure is not the server's
    VARVE_TRY(Result<void>(visited));
  }
  read_seq_ = row.seq;
  return {};
}

Result<void> HistoryFetch::read_sealed(SourceArchive& source, std::uint64_t last_seq) {
  Predicate rows = terms_.scope.predicate();
  rows.seq_first = std::max(read_seq_ + 1, source.first_seq());
  rows.seq_last = std::min(source.last_seq(), last_seq);
  if (rows.seq_first > rows.seq_last) {
    return {};
  }
  const auto take_all = [this](std::span<const jss::Event> events) -> Result<bool> {
    for (const jss::Event& event : events) {
      VARVE_TRY(take(event));
    }
    return read_seq_ < last_seq_;
  };
  VARVE_TRY(source.read(rows, take_all));
  read_seq_ = std::min(*rows.seq_last, last_seq_.value_or(0));
  return {};
}

Flow<> HistoryFetch::read_stream(std::uint64_t last_seq) {
  if (read_seq_ >= last_seq) {
    return {};
  }
  HistoryScope with_tip = terms_.scope;
  with_tip.accounts.add({!jss::is_did(tip_did_), {tip_did_}});
  if (!tip_collection_.empty()) {
    with_tip.collections.add({!jss::is_nsid(tip_collection_), {tip_collection_}});
  }
  VARVE_ASSIGN(
      const auto stream,
      server_.connect(plan_request_of(with_tip.predicate()).value_or(jss::SnapshotRequest()),
                      read_seq_ + 1));
  Result<void> taken;
  const auto take_next = [&](const jss::Event& event) {
    taken = take(event);
    return taken && read_seq_ < last_seq_;
  };
  VARVE_ASSIGN(const bool has_ended,
               server_.visit(*stream, k_replay_timeouts * in_us(options_.silence), take_next,
                             Subscriber::AtGap::fail));
  VARVE_TRY(taken);
  return has_ended ? Flow<>() : fault("the server's replay has stalled");
}

// For a span that begins before the stream's oldest event, on a server whose archive is closed.
Result<std::uint64_t> HistoryFetch::begin_at_oldest(const Error& refusal,
                                                    const std::optional<RowMark>& oldest) {
  if (!terms_.takes_reachable_part || !oldest || is_transient(refusal)) {
    return with_key_remedy(refusal);
  }
  log_.refusal = with_key_remedy(refusal).error();
  log_.lacks_before(oldest->time_us);
  return oldest->seq;
}

// A seq at or before the span's first row.
Result<std::uint64_t> HistoryFetch::find_first_seq(Source& source) {
  const std::int64_t since_us = span().since_us;
  if (since_us == INT64_MIN && !source && terms_.takes_reachable_part) {
    VARVE_ASSIGN(const auto oldest, server_.first_event(k_min_time_cursor, k_anchor_wait_us));
    if (oldest && oldest->seq > std::max<std::uint64_t>(span().first_seq, 1)) {
      return begin_at_oldest(source.error(), oldest);
    }
  }
  if (since_us == INT64_MIN) {
    const std::uint64_t wanted = std::max<std::uint64_t>(span().first_seq, 1);
    if (!source || source->empty() || source->first_seq() <= wanted) {
      return wanted;
    }
    log_.lacks_before(source->first_time_us());
    return source->first_seq();  // the span may end before that
  }
  if (since_us > tip_.time_us) {
    return tip_.seq + 1;
  }
  if (source && !source->empty()) {
    VARVE_ASSIGN(const auto sealed, source->seq_at(since_us));
    if (sealed) {
      if (source->first_seq() > 1 && source->first_time_us() > since_us) {
        log_.lacks_before(source->first_time_us());
      }
      return source->start_with_gap(*sealed, since_us);
    }
  }
  // A server moves a time that is too old forward without an error, so its reach is checked.
  VARVE_ASSIGN(const auto oldest, server_.first_event(k_min_time_cursor, k_anchor_wait_us));
  if (oldest && (oldest->time_us < since_us || oldest->seq == 1)) {
    VARVE_ASSIGN(const auto first, server_.first_event(time_cursor(since_us), k_anchor_wait_us,
                                                       Subscriber::AtGap::fail));
    // Only a stream that begins one seq earlier shows a gap before that event.
    const std::uint64_t seq = first.value_or(*oldest).seq;
    return terms_.server_names_gaps && seq > oldest->seq ? seq - 1 : seq;
  }
  if (!source) {
    return begin_at_oldest(source.error(), oldest);
  }
  return source->last_seq() + 1;
}

Result<void> HistoryFetch::read_span(Source& source) {
  if (!last_seq_) {
    VARVE_ASSIGN(const std::uint64_t first_seq, find_first_seq(source));
    std::optional<std::uint64_t> next_seq;
    if (source && end_us() != INT64_MAX) {
      VARVE_ASSIGN(next_seq, source->seq_at(end_us() + 1));
    }
    read_seq_ = std::max(read_seq_ + 1, first_seq) - 1;
    last_seq_ = next_seq ? std::min(tip_.seq, std::max(*next_seq, read_seq_ + 1) - 1) : tip_.seq;
    is_in_span_ = false;
  }
  if (source) {
    // At each attempt, because the listing shows a gap only once its segment is sealed.
    for (const model::Gap& hole : source->extent().holes) {
      if (hole.overlaps(read_seq_ + 1, last_seq_.value_or(0))) {
        log_.lacks_before(hole.until_us.value_or(std::min(end_us(), tip_.time_us)));
      }
    }
    VARVE_TRY(read_sealed(*source, last_seq_.value_or(0)));
  }
  const Flow<> streamed = read_stream(last_seq_.value_or(0));
  if (streamed) {
    return {};
  }
  if (streamed.error().cause != Cause::too_old) {
    return std::unexpected(streamed.error().error);
  }
  return source ? fault("the next events are too old for the stream")
                : with_key_remedy(source.error());
}

// Without the archive, only a stream that still has the first event will do.
Result<void> HistoryFetch::examine_start(Source& source) {
  DownloadSigns signs;
  std::optional<std::uint64_t> first_seq;
  std::int64_t first_us = INT64_MAX;
  if (source && !source->empty()) {
    first_seq = source->first_seq();
    first_us = source->first_time_us();
    VARVE_TRY(source->sample(*first_seq, [&](const jss::Event& row) { return signs.add(row); }));
  } else if (source || !is_transient(source.error())) {
    VARVE_TRY(server_.sample(1, k_anchor_wait_us, [&](const jss::Event& event) {
      first_seq = first_seq.value_or(event.seq);
      first_us = std::min(first_us, event.witnessed_at);
      return signs.add(event);
    }));
  }
  if (!source && first_seq != 1U) {
    if (terms_.takes_reachable_part && !is_transient(source.error())) {
      return {};  // find_first_seq() notes what is missing
    }
    return with_key_remedy(source.error());
  }
  if (!first_seq) {
    return fault("the server's stream is silent");
  }
  log_.is_complete = first_seq == 1U && (!source || source->extent().holes.empty());
  if (first_seq != 1U) {
    log_.lacks_before(first_us);
  }
  log_.has_download =
      log_.is_complete && span().is_everything() && signs.is_download() && read_seq_ == 0;
  return {};
}

Result<HistoryFetch::Coverage> HistoryFetch::judge_gaps(Source& source) {
  if (coverage_ || terms_.gaps.empty()) {
    return coverage_.value_or(Coverage());
  }
  ServerLog log(server_, source ? &*source : nullptr);
  VARVE_ASSIGN(const LogStart found, log.find_start(terms_.spans.front().since_us));
  const LogStart start =
      found.judged_for(std::ranges::min(terms_.gaps, {}, &TimeSpan::since_us).since_us);
  std::set<GapRuling> rulings;
  for (const TimeSpan& gap : terms_.gaps) {
    const bool is_at_start = gap.is_at_start || gap.since_us == INT64_MIN;
    const std::int64_t since_us =
        std::max(gap.since_us, is_at_start ? terms_.live_since_us.value_or(INT64_MIN) : INT64_MIN);
    GapFacts facts{.begins_after_start = since_us >= start.witnessed_since_us(),
                   .is_at_start = is_at_start,
                   .ends_in_log = gap.until_us >= start.first_us,
                   .has_bootstrap = start.bootstrap.has_value(),
                   .began_live = terms_.live_since_us.has_value()};
    if (!facts.begins_after_start && since_us >= start.first_us) {
      VARVE_ASSIGN(facts.has_row_before, log.has_row_at(since_us));
    }
    rulings.insert(judge_gap(facts));
  }
  // One time must separate the closed gaps from the open ones, so a doubt concerns all before it.
  const bool is_late = rulings.contains(GapRuling::unwitnessed);
  const bool needs_bootstrap =
      terms_.takes_bootstrap || (!is_late && rulings.contains(GapRuling::recorded_here));
  return coverage_.emplace(
      Coverage{is_late ? start.witnessed_since_us() : INT64_MIN,
               start.bootstrap && !needs_bootstrap ? start.bootstrap->last_seq : 0});
}

// Not an I/O error, which would count as transient.
Error HistoryFetch::unwitnessed(std::int64_t since_us) const {
  return fail(ErrorCode::unsupported, model::k_gap_reason,
              base::format(
                  "the server has witnessed only the events since {}, and knows no earlier "
                  "deletion or takedown{}",
                  time_in_words(since_us),
                  options_.accounts ? "" : "; " + unwitnessed_advice(options_, terms_.spares)),
              server_.address().server.archive_url())
      .error();
}

Result<void> HistoryFetch::start(Source& source) {
  VARVE_ASSIGN(const Coverage coverage, judge_gaps(source));
  read_seq_ = std::max(read_seq_, coverage.skipped_seq);
  std::uint64_t bytes = 0;
  for (const TimeSpan& one : terms_.spans) {
    bytes += source ? source->size_between(std::max(one.first_seq, coverage.skipped_seq + 1),
                                           one.since_us, one.until_us)
                    : 0;
  }
  terms_.announce(bytes);
  log_ = {.is_complete = true, .witnessed_since_us = coverage.since_us};
  if (coverage.since_us != INT64_MIN) {
    log_.unwitnessed = unwitnessed(coverage.since_us);
  }
  if (!span().has_start()) {
    VARVE_TRY(examine_start(source));
  }
  if (source && !source->empty()) {
    witness_ = source->extent().segments.back();
    first_kept_seq_ = source->extent().first;
  }
  return find_tip(source ? source->last_seq() : 0);
}

// The rows so far are useless if the server was rebuilt meanwhile, or has removed the next ones.
Result<void> HistoryFetch::check_resumable(const Source& source) {
  if (!source || source->empty() || !witness_) {
    return {};
  }
  can_resume_ = model::witness_of_segment(*witness_, source->extent()) != model::Witness::differs &&
                (!last_seq_ || source->extent().first <= std::max(read_seq_ + 1, first_kept_seq_));
  return can_resume_ ? Result<void>() : fault("the server's archive has changed meanwhile");
}

Result<void> HistoryFetch::check_reach(std::int64_t until_us) {
  Source source = SourceArchive::open(world_, server_.address().server, server_.remote());
  std::optional<RowMark> oldest;
  if (source && !source->empty()) {
    oldest = RowMark{source->first_seq(), source->first_time_us()};
  } else if (source || !is_transient(source.error())) {
    oldest = server_.first_event(k_min_time_cursor, k_anchor_wait_us).value_or(std::nullopt);
  }
  if (!oldest || oldest->seq <= 1 || oldest->time_us < until_us) {
    VARVE_ASSIGN(const Coverage coverage, judge_gaps(source));
    if (until_us <= coverage.since_us) {
      return std::unexpected(unwitnessed(coverage.since_us));
    }
    return {};
  }
  if (!source) {
    return with_key_remedy(source.error());
  }
  // Not an I/O error, which would count as transient.
  return fail(ErrorCode::unsupported, model::k_gap_reason, "the server no longer has these events",
              server_.address().server.archive_url());
}

Result<FetchedLog> HistoryFetch::run() {
  Source source = SourceArchive::open(world_, server_.address().server, server_.remote());
  VARVE_TRY(can_resume_ ? check_resumable(source) : start(source));
  can_resume_ = true;
  for (; span_ < terms_.spans.size(); ++span_) {
    VARVE_TRY(read_span(source));
    last_seq_.reset();
  }
  can_resume_ = false;
  return log_;
}

}  // namespace varve::serve
