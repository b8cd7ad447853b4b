// SPDX-License-Identifier: MIT OR Apache-2.0
// `plan`: what a scan would read. The journal has no index, so the answer is about segments.
#include "arena/codec/generation_name.hpp"
#include "arena/commands/number_filter.hpp"
#include "arena/commands/view.hpp"
#include "arena/log/scan_start.hpp"

namespace varve::arena {

namespace {

// For each segment, whether it can have a wanted record, as far as the stored counts show.
std::vector<bool> segments_with(const NumberFilter& numbers, const StoreMap& map) {
  std::vector<bool> needed(map.segments.size(), !numbers.is_set());
  const std::uint64_t origin = first_record_number(map.live_name);
  ScanStarts starts(map);
  // Without a count, a segment is reached only through the one before it.
  std::optional<std::uint64_t> next_start;
  for (std::size_t end = needed.size(), position = end; numbers.is_set() && position-- > 0;) {
    const auto start = position == 0 ? starts.first() : starts.of_segment(position);
    if (start) {
      const auto wanted = numbers.lowest_from(origin + start->mark.ordinal);
      for (; end > position; --end) {
        needed[end - 1] = wanted && (!next_start || *wanted < *next_start);
      }
      next_start = origin + start->mark.ordinal;
    }
  }
  return needed;
}

}  // namespace

Result<Json> ArenaView::plan(const ScanRequest& request) {
  VARVE_ASSIGN(const NumberFilter numbers, NumberFilter::of(request.predicate));
  const std::vector<bool> needed = segments_with(numbers, map_);
  Json segments = Json::array();
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < needed.size(); ++i) {
    const SegmentFile& segment = map_.segments[i];
    const std::uint64_t stored =
        needed[i] ? std::min(segment.allocated_bytes, segment.file_bytes) : 0;
    segments.push(
        Json::object()
            .set("file", map_.segment_path(segment))
            .set("read", needed[i])
            .set("bytes", stored)
            .set("reason", !needed[i]
                               ? "it has none of the wanted numbers"
                               : "the journal has no index, so frames are read in sequence"));
    bytes += stored;
  }
  Json out = Json::object();
  out.set("schema", "varve.plan/1")
      .set("format", "arena")
      .set("path", map_.path)
      .set("generation", map_.live_name)
      .set("face", request.face == Face::state ? "state" : "log")
      .set("passes", request.reverse && request.face == Face::log ? 2 : 1)
      .set("bytes", bytes)
      .set("segments", std::move(segments));
  return out;
}

}  // namespace varve::arena
