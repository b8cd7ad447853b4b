// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/scan_start.hpp"

#include <algorithm>

#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"

namespace varve::arena {

ScanStarts::ScanStarts(const StoreMap& map) : map_(map) {
  if (map.store_is_arena && !map.segments.empty()) {
    index_ = stored_index_of(map);
  }
}

ScanStart ScanStarts::start_at(const RecordMark& mark, std::uint64_t in_segment) const {
  const auto segment =
      std::ranges::lower_bound(map_.segments, mark.place.segment, {}, &SegmentFile::number);
  return {mark, static_cast<std::size_t>(segment - map_.segments.begin()), in_segment};
}

ScanStart ScanStarts::first() const { return start_at(map_.start, 0); }

std::optional<ScanStart> ScanStarts::of_segment(std::size_t position) {
  const std::uint32_t segment = map_.segments[position].number;
  if (!index_ || segment <= map_.start.place.segment) {
    return std::nullopt;
  }
  const auto mark = index_->start_of(map_.run(), segment);
  if (!mark || mark->ordinal < map_.start.ordinal) {
    return std::nullopt;
  }
  return ScanStart{*mark, position, 0};
}

// Each probe reads a frame header, so the search is binary.
ScanStart ScanStarts::segment_up_to(std::uint64_t ordinal, std::size_t segments) {
  ScanStart best = first();
  for (std::size_t low = best.position + 1, high = segments; low < high;) {
    const std::size_t middle = low + (high - low) / 2;
    if (const auto start = of_segment(middle); start && start->mark.ordinal <= ordinal) {
      best = *start;
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return best;
}

ScanStart ScanStarts::record(std::uint64_t ordinal, const RecordMark& known) {
  if (!index_) {
    return start_at(known, 0);
  }
  const RecordMark target = RecordIndex::at_ordinal(ordinal);
  const auto sought = index_->seek(map_.run(), target, known);
  RecordMark mark = sought ? *sought : index_->nearest(target);
  if (mark.place < known.place) {
    mark = known;
  }
  const auto segment = index_->start_of(map_.run(), mark.place.segment).value_or(RecordMark());
  const std::uint64_t counted_from =
      std::clamp(segment.ordinal, std::min(map_.start.ordinal, mark.ordinal), mark.ordinal);
  return start_at(mark, mark.place.offset == 0 ? 0 : mark.ordinal - counted_from);
}

Result<std::optional<Finding>> start_past_end_finding(const StoreMap& map) {
  if (map.segments.empty() || map.start.place.segment <= map.segments.back().number) {
    return std::nullopt;
  }
  const std::size_t last = map.segments.size() - 1;
  VARVE_ASSIGN(const auto image, map.open_segment(last));
  VARVE_ASSIGN(const HeaderSummary headers, walk_headers(*image));
  return committed_end_finding({map, last, *image}, headers.end.offset);
}

}  // namespace varve::arena
