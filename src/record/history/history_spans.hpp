// SPDX-License-Identifier: MIT OR Apache-2.0
// The times that a limited history or refetch reads from the server.
//
// A fetched record is live only if nothing has ended it since. So after the first requested time,
// the spans include every time that the archive cannot answer for: its gaps, and all before it
// began to record these accounts and collections.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "record/archive/recorded_archive.hpp"

namespace varve::serve {

struct TimeSpan {
  std::int64_t since_us = INT64_MIN;  // both inclusive
  std::int64_t until_us = INT64_MAX;
  std::uint64_t first_seq = 0;  // the server's; for a start whose time is unknown
  bool is_at_start = false;     // `since_us` is that of the recording, and not the time of a row

  bool has_start() const { return since_us != INT64_MIN || first_seq != 0; }
  bool is_everything() const { return !has_start() && until_us == INT64_MAX; }
  friend bool operator==(const TimeSpan&, const TimeSpan&) = default;
};

struct SpanRequest {
  jss::RefetchTimes times;
  bool only_gaps = false;
  // The archive has had all events of the scope after this row; nullopt if it lacks some.
  std::optional<std::uint64_t> covered_after_seq;
  std::string host;
  // If there are any, they replace `times`. Whoever orders them knows what a lost fetch had
  // covered.
  std::vector<TimeSpan> ordered = {};
};

// Whether retention has passed a gap. `oldest_us` is the time of the archive's first row.
bool has_expired(const model::Gap& gap, std::int64_t until_us, const model::LogExtent& extent,
                 std::int64_t oldest_us);

// Ascending, and further apart than twice RecordOptions::rewind. Empty if there is no gap to fetch.
Result<std::vector<TimeSpan>> plan_spans(RecordedArchive& archive, const jss::RecordNote& note,
                                         const RecordOptions& options, const SpanRequest& request);

struct SpannedGap {
  std::string id;
  TimeSpan span;
  bool is_open = true;
};
// The listed gaps whose time lies within one of the planned `spans`.
Result<std::vector<SpannedGap>> gaps_within(RecordedArchive& archive, const jss::RecordNote& note,
                                            const SpanRequest& request,
                                            const std::vector<TimeSpan>& spans);

// Whether the recording began with the next event of its stream.
bool began_live(const jss::RecordNote& note);
// Whether the user has asked for all earlier records, in a way that needs a server's bootstrap.
bool wants_all_records(const jss::RecordNote& note, const RecordOptions& options);
// What the user of this command can do about a gap that the server has not witnessed.
// `spares`: the command's other servers.
std::string unwitnessed_advice(const RecordOptions& options,
                               const std::vector<std::string>& spares);

// Whether the archive has a gap, or has lost its first segments. A reader may then have records of
// which no row is left.
Result<bool> has_lost_rows(RecordedArchive& archive);

}  // namespace varve::serve
