// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/history_spans.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "jss/format.hpp"
#include "model/gap_list.hpp"

namespace varve::serve {

namespace {

// INT64_MAX if there is no row from this seq on.
Result<std::int64_t> time_of_row(RecordedArchive& archive, std::uint64_t seq) {
  Predicate rows;
  rows.seq_first = seq;
  VARVE_ASSIGN(const auto found, archive.marks(rows, 1, false));
  return found.empty() ? INT64_MAX : found.front().time_us;
}

Result<TimeSpan> span_of_gap(StoreView& view, const jss::RecordNote& note, const model::LogGap& gap,
                             const SpanRequest& request) {
  const bool is_own = gap.origin != model::GapOrigin::source;
  const auto overlaps = [&](const jss::SeqRange& rows) {
    return gap.overlaps(rows.first, rows.last);
  };
  // The rows of a history can be of any time.
  if ((is_own && request.ordered.empty() && std::ranges::any_of(note.unplaced, overlaps)) ||
      (!gap.first && !gap.since_us && !gap.until_us)) {
    return TimeSpan();
  }
  VARVE_ASSIGN(const model::GapPlace place, model::place_gap(gap, jss::format(), view));
  TimeSpan span{place.since_us ? clamped_time(*place.since_us) : INT64_MIN,
                place.until_us ? clamped_time(*place.until_us) : INT64_MAX};
  // They also have the time of the row before them, so they do not show where a gap ends.
  if (!is_own && !gap.until_us && span.until_us <= span.since_us) {
    span.until_us = INT64_MAX;
  }
  // A note that was lost begins again at a later row, and does not know the recording's start.
  const bool knows_start = note.from_seq || note.from_time_us;
  if (!place.since_us && is_own && knows_start && note.seq_offset == 0 && note.ranges.size() == 1 &&
      note.source == request.host && request.ordered.empty()) {
    const std::uint64_t recorded_from = note.ranges.front().first_seq;
    span.first_seq = std::max(gap.first.value_or(0), recorded_from <= gap.last ? recorded_from : 0);
  }
  return span;
}

// The time from which the archive has all events of the scope, apart from its gaps.
Result<std::int64_t> covered_since_us(RecordedArchive& archive, const jss::RecordNote& note,
                                      std::optional<std::uint64_t> after_seq) {
  if (!after_seq) {
    return INT64_MAX;
  }
  for (const jss::SeqRange& rows : note.unplaced) {
    after_seq = rows.first <= *after_seq + 1 ? std::max(*after_seq, rows.last) : *after_seq;
  }
  return time_of_row(archive, *after_seq + 1);
}

std::vector<TimeSpan> join_spans(std::vector<TimeSpan> spans, std::int64_t distance_us) {
  std::ranges::sort(spans, {},
                    [](const TimeSpan& span) { return std::pair(span.since_us, span.first_seq); });
  std::vector<TimeSpan> joined;
  for (const TimeSpan& span : spans) {
    if (joined.empty() ||
        std::max(span.since_us, INT64_MIN + distance_us) - distance_us > joined.back().until_us) {
      joined.push_back(span);
    }
    joined.back().until_us = std::max(joined.back().until_us, span.until_us);
  }
  return joined;
}

}  // namespace

bool has_expired(const model::Gap& gap, std::int64_t until_us, const model::LogExtent& extent,
                 std::int64_t oldest_us) {
  return extent.first != 0 && (gap.last ? *gap.last < extent.first : until_us < oldest_us);
}

Result<std::vector<TimeSpan>> plan_spans(RecordedArchive& archive, const jss::RecordNote& note,
                                         const RecordOptions& options, const SpanRequest& request) {
  const std::int64_t margin_us = options.rewind.count();  // servers differ in their times
  TimeSpan wanted{request.times.since_us.value_or(INT64_MIN),
                  request.times.until_us.value_or(INT64_MAX)};
  std::vector<TimeSpan> spans(request.only_gaps ? 0 : 1, wanted);
  if (!request.ordered.empty()) {
    spans = request.ordered;
    for (TimeSpan& span : spans) {
      span.since_us = std::max(span.since_us, INT64_MIN + margin_us) - margin_us;
    }
    wanted = std::ranges::min(spans, {}, &TimeSpan::since_us);
  }
  if (!request.only_gaps && wanted.until_us == INT64_MAX) {
    return std::vector{wanted};
  }
  VARVE_ASSIGN(const auto view, archive.open_view());
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
  VARVE_ASSIGN(const auto gaps, model::list_gaps(*view));
  VARVE_ASSIGN(const std::int64_t oldest_us, time_of_row(archive, 0));
  std::optional<std::int64_t> first_wanted_us;
  for (const model::LogGap& gap : gaps) {
    VARVE_ASSIGN(TimeSpan span, span_of_gap(*view, note, gap, request));
    const bool is_expired = has_expired(gap, span.until_us, extent, oldest_us);
    if (is_expired && request.only_gaps) {
      options.notify("warning: a gap is older than the archive's first row, and is not fetched: " +
                     gap.text());
    }
    if (!is_expired && span.until_us >= wanted.since_us) {
      span.since_us = std::max(span.since_us, INT64_MIN + margin_us) - margin_us;
      span.since_us = std::max(span.since_us, wanted.since_us);
      spans.push_back(span);
      if (gap.state != model::Gap::State::accepted) {
        first_wanted_us = std::min(span.since_us, first_wanted_us.value_or(INT64_MAX));
      }
    }
  }
  // The server may no longer have the accepted gaps before that. A refetched one is fetched again,
  // because a later loss may have taken its corrections.
  if (request.only_gaps && request.ordered.empty()) {
    std::erase_if(spans, [&](const TimeSpan& span) { return span.until_us < first_wanted_us; });
  }
  VARVE_ASSIGN(const std::int64_t covered_us,
               covered_since_us(archive, note, request.covered_after_seq));
  for (TimeSpan& span : spans) {
    span.until_us = std::max(span.until_us, covered_us);
  }
  return join_spans(std::move(spans), 2 * margin_us);
}

Result<std::vector<SpannedGap>> gaps_within(RecordedArchive& archive, const jss::RecordNote& note,
                                            const SpanRequest& request,
                                            const std::vector<TimeSpan>& spans) {
  VARVE_ASSIGN(const auto view, archive.open_view());
  VARVE_ASSIGN(const auto gaps, model::list_gaps(*view));
  std::vector<SpannedGap> found;
  for (const model::LogGap& gap : gaps) {
    VARVE_ASSIGN(const TimeSpan own, span_of_gap(*view, note, gap, request));
    if (std::ranges::any_of(spans, [&own](const TimeSpan& span) {
          return span.since_us <= own.since_us &&
                 span.first_seq <= (own.since_us == INT64_MIN ? own.first_seq : UINT64_MAX) &&
                 own.until_us <= span.until_us;
        })) {
      found.push_back({gap.id(), own, gap.state == model::Gap::State::open});
    }
  }
  return found;
}

bool began_live(const jss::RecordNote& note) {
  return note.from_time_us && note.live_after_seq == 0U;
}

bool wants_all_records(const jss::RecordNote& note, const RecordOptions& options) {
  const bool is_feed = options.orders != nullptr;
  if (is_feed && options.accounts) {
    return false;  // an order asks the accounts' servers
  }
  // The first rows of a feed's archive may also be those of a gap.
  const bool begins_with_history = note.is_unplaced(1) && (!is_feed || note.has_history);
  return note.from_seq.value_or(UINT64_MAX) <= 1 || begins_with_history || note.refetches_all();
}

std::string unwitnessed_advice(const RecordOptions& options,
                               const std::vector<std::string>& spares) {
  bool has_accounts = !options.did_file.empty();
  bool has_collections = false;
  bool has_unlisted = false;
  for (const FilterTerm& term : options.filters) {
    has_accounts |= term.name == "did";
    if (term.name == "collection") {
      has_collections = true;
      // No relay lists the accounts of a prefix, and Bluesky's types have too many.
      has_unlisted |= term.value.ends_with("*") || term.value.starts_with("app.bsky.");
    }
  }
  const bool is_feed = options.orders != nullptr;
  std::string advice;
  if (has_accounts || (has_collections && !has_unlisted)) {
    advice = is_feed ? "pass --history" : "pass --history-from accounts --refetch all";
    advice += " to ask the accounts' servers, or ";
  }
  advice += "run the command once with an older server as its only address and --switch-source";
  advice += is_feed ? " --catch-up" : " --refetch gaps --catch-up";
  // No spare is asked. Its own outage may have caused the gap, and its log would not show that.
  if (!spares.empty()) {
    advice += base::format("; {} will do if it was running throughout the gap",
                           base::join(spares, " or "));
  }
  advice += is_feed ? "; to give up, run it once with --accept-gaps --catch-up"
                    : "; to give up, accept the loss with `varve gaps`";
  return advice;
}

Result<bool> has_lost_rows(RecordedArchive& archive) {
  VARVE_ASSIGN(const auto view, archive.open_view());
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
  VARVE_ASSIGN(const auto gaps, model::list_gaps(*view));
  return !gaps.empty() || extent.first_segment.value_or(0) != 0;
}

}  // namespace varve::serve
