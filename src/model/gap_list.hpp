// SPDX-License-Identifier: MIT OR Apache-2.0
// Every range that a log lacks between its start and its end, whoever caused it. A reader that
// keeps state takes its gaps from here.
//
//   origin            the gap is in                      a reader that resumes before it
//   missing_segment   the files, and nothing lists it    stops, unless it may pass gaps
//   own_loss          the store's list, from a salvage   likewise
//   source            the store's list, from a recorder  continues, but reports and keeps it
//
// ContinuedScan stops at the first two, which are LogExtent::holes. A source's gap may have only
// times, and a failover can use its numbers again, so ask place_gap() where it lies.
#pragma once

#include <vector>

#include "model/cursor.hpp"

namespace varve::model {

enum class GapOrigin : std::uint8_t { missing_segment, own_loss, source };

struct LogGap : Gap {
  GapOrigin origin = GapOrigin::source;
};

// The holes in ascending order, and then the other listed gaps, oldest first. Reads headers only.
Result<std::vector<LogGap>> list_gaps(StoreView& view);

struct GapPlace {
  // The records up to this number precede the gap, and all others follow it. A gap without any
  // bound lies at the end of the log.
  std::uint64_t after = 0;
  // The gap's own times, or else those of the records on both sides. Absent if there is none.
  std::optional<std::int64_t> since_us = {};
  std::optional<std::int64_t> until_us = {};
};

// Reads about two blocks. Only for a log with sequence numbers.
Result<GapPlace> place_gap(const Gap& gap, const Format& format, StoreView& view);

// The end of a recording that a salvage lost, and that no record follows yet. Its recorder fetches
// those events again and takes the gap off the list, so a reader does not keep it.
inline bool awaits_recorder(const Gap& gap, const GapPlace& place) {
  return gap.source.empty() && gap.first && !gap.last && !place.until_us;
}

// The warning `recorded-gap`.
Finding recorded_gap_finding(const Gap& gap, const std::string& file);

// A second base of the sink of list_gaps(). A format whose stores list gaps gives it those that are
// not among the holes of the extent.
class ListedGapSink {
 public:
  virtual ~ListedGapSink() = default;
  virtual void add_listed_gap(const Gap& gap) = 0;
};

}  // namespace varve::model
