// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/gap_warnings.hpp"

#include <utility>

#include "engine/function_sink.hpp"
#include "jss/read/gap_notes.hpp"
#include "model/lost_records.hpp"

namespace varve::jss {

namespace {

// Whether the block has a row on the far side of the gap. The numbers of a source's gap need not be
// the archive's, so its time counts too. A gap that has no bound may lie anywhere.
bool reaches_past(const BlockRows& rows, const model::Gap& gap, bool reverse) {
  if (!gap.first && !gap.since_us) {
    return !reverse || (!gap.last && !gap.until_us);
  }
  const bool by_number =
      gap.first && (reverse ? rows.min_seq < *gap.first : rows.max_seq >= *gap.first);
  const bool by_time =
      gap.since_us && !gap.is_own_loss() &&
      (reverse ? rows.first_time_us <= *gap.since_us : rows.last_time_us > *gap.since_us);
  return by_number || by_time;
}

}  // namespace

GapWarnings::GapWarnings(std::span<const model::Gap> recorded,
                         std::span<const model::SegmentBounds> sealed, const Predicate& predicate,
                         const std::string& file, FindingSink& findings)
    : findings_(findings) {
  for (const model::Gap& gap : recorded) {
    model::FindingTap held(nullptr, [&](Finding& warning) {
      warning.kind = model::k_open_gap_kind;
      ahead_.push_back({gap, std::move(warning)});
    });
    warn_of_gaps({&gap, 1}, sealed, predicate, file,
                 gap.state == model::Gap::State::open ? held : findings);
  }
}

void GapWarnings::reach(const BlockRows& rows, bool reverse) {
  for (auto open = ahead_.begin(); open != ahead_.end();) {
    if (reaches_past(rows, open->gap, reverse)) {
      findings_.add(std::move(open->warning));
      open = ahead_.erase(open);
    } else {
      ++open;
    }
  }
}

void GapWarnings::reach_end() {
  for (OpenGap& open : std::exchange(ahead_, {})) {
    findings_.add(std::move(open.warning));
  }
}

}  // namespace varve::jss
