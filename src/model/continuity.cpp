// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/continuity.hpp"

#include <algorithm>
#include <array>
#include <iterator>

namespace varve::model {

namespace {

struct HistoryCase {
  Witness Witnesses::* witness;
  Witness shows;
  History answer;
};

// The first case that applies decides.
constexpr std::array k_history_cases = std::to_array<HistoryCase>({
    // A log changes only from its end, so the last record vouches for all before it.
    {&Witnesses::last, Witness::same, History::same},
    // No crash reaches back so far.
    {&Witnesses::distant, Witness::differs, History::another_store},
    // Nor does it change how a log counts.
    {&Witnesses::numbering, Witness::differs, History::another_store},
    // A crash or a restore has undone the last record.
    {&Witnesses::last, Witness::differs, History::went_back},
    // Likewise, and the record that took its number is gone too.
    {&Witnesses::nearest, Witness::differs, History::went_back},
    // All that can still be compared agrees.
    {&Witnesses::nearest, Witness::same, History::same},
    {&Witnesses::distant, Witness::same, History::same},
});

}  // namespace

History judge_history(const Witnesses& found) {
  for (const HistoryCase& one : k_history_cases) {
    if (found.*one.witness == one.shows) {
      return one.answer;
    }
  }
  return History::unchecked;
}

Witness witness_of_absent(std::uint64_t number, std::optional<std::int64_t> time_us,
                          const LogExtent& extent, std::optional<std::uint64_t> segment) {
  const auto has_it = [&](const Gap& hole) { return hole.overlaps(number, number); };
  if (number < extent.first || std::ranges::any_of(extent.holes, has_it)) {
    return Witness::gone;
  }
  // Only a restore lets an earlier segment grow past the record.
  const auto encloses = [&](const SegmentBounds& closed) {
    return number >= closed.first && number <= closed.last && closed.id >= segment &&
           (!time_us || (*time_us >= closed.earliest_us && *time_us <= closed.latest_us));
  };
  return std::ranges::any_of(extent.segments, encloses) ? Witness::gone : Witness::differs;
}

Witness witness_of_segment(const SegmentBounds& copy, const LogExtent& extent) {
  const auto& segments = extent.segments;
  const auto next = std::ranges::lower_bound(segments, copy.id, {}, &SegmentBounds::id);
  if (next != segments.end() && next->id == copy.id) {
    const bool same = next->first == copy.first && next->last == copy.last &&
                      next->earliest_us == copy.earliest_us && next->latest_us == copy.latest_us;
    return same ? Witness::same : Witness::differs;
  }
  const bool fits = (next == segments.end() || next->first > copy.last) &&
                    (next == segments.begin() || std::prev(next)->last < copy.first);
  return fits ? Witness::gone : Witness::differs;
}

Stretch next_stretch(const Cursor& cursor, const LogExtent& extent) {
  Stretch out{check_cursor(cursor, extent)};
  const std::uint64_t from = std::min(cursor.last.value_or(0), UINT64_MAX - 1) + 1;
  // A hole without an end has no record after it yet, so a reader just waits before it.
  const auto hole =
      std::ranges::find_if(extent.holes, [&](const Gap& gap) { return gap.last >= from; });
  if (out.how.kind != Continuity::Kind::continues || hole == extent.holes.end()) {
    return out;
  }
  if (hole->first > from) {
    out.last = *hole->first - 1;
    return out;
  }
  out.how = {Continuity::Kind::hole, *hole, cursor_before(*hole->last + 1, extent)};
  out.how.gap.first = from;
  return out;
}

}  // namespace varve::model
