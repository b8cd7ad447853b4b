// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/planned_end.hpp"

#include <algorithm>

#include "arena/log/position.hpp"
#include "arena/log/record_index.hpp"

namespace varve::arena {

namespace {

// Searches backwards, so that the cost is that of the last frame.
Result<bool> ends_with_seq(const SegmentImage& image, std::uint64_t end, std::uint32_t seq) {
  constexpr std::uint64_t k_piece = 4096;
  base::Bytes bytes;
  for (std::uint64_t stop = end; stop > 0 && end - stop < k_max_frame_bytes;) {
    const std::uint64_t begin = stop - std::min(stop, k_piece);
    bytes.resize(stop - begin + k_header_bytes);
    VARVE_TRY(image.read(bytes, begin));
    while (stop > begin) {
      const FrameHeader header = decode_header(bytes.data() + (--stop - begin));
      if (header.seq == seq && stop + header.frame_bytes() == end &&
          is_frame_header(header, end - stop)) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace

Result<bool> is_planned_end(const SegmentContext& segment, const SegmentEnd& end) {
  if (end.kind != SegmentEnd::Kind::marker || end.offset == 0 || !segment.map.store_is_arena) {
    return false;
  }
  auto opened = segment.map.open_segment(segment.position + 1);
  if (!opened && is_missing(opened.error())) {
    return true;  // the generation was replaced, which the walk reports next
  }
  VARVE_ASSIGN(const auto next, std::move(opened));
  base::Buffer data;
  base::Buffer room;
  VARVE_ASSIGN(const UnitCheck first, check_at(*next, 0, data, room));
  // A writer that finds its last segment empty starts again at seq 0.
  if (first.kind != UnitKind::frame || first.header.seq == 0) {
    return true;
  }
  return ends_with_seq(segment.image, end.offset, first.header.seq - 1);
}

std::optional<std::uint64_t> ordinal_at(const StoreMap& map, LogPlace place) {
  if (!map.store_is_arena) {
    return std::nullopt;
  }
  RecordIndex index;
  index.load(*map.arena, generation_id(map.live_name), map.segments.size());
  const auto mark = index.seek({*map.live, map.geometry, map.segments.back().number},
                               RecordIndex::at_place(place), map.start);
  return mark && mark->place == place ? std::optional(mark->ordinal) : std::nullopt;
}

bool has_lost_its_end(const SegmentContext& segment, const SegmentEnd& end) {
  const std::uint64_t live_start = segment.image.live_start();
  if (live_start != 0 && end.offset <= live_start && end.kind != SegmentEnd::Kind::marker) {
    return true;
  }
  const auto here = ordinal_at(segment.map, {segment.file().number, end.offset});
  return here && here < ordinal_at(segment.map, {segment.file().number + 1, 0});
}

}  // namespace varve::arena
