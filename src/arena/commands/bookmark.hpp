// SPDX-License-Identifier: MIT OR Apache-2.0
// Resumes a scan of the log after the last frame of an earlier one (model/resumable_sink.hpp).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "arena/read/log_walk.hpp"
#include "model/resumable_sink.hpp"

namespace varve::arena {

// The place after a frame, with the number of frames before it.
struct AfterFrame {
  std::size_t position = 0;  // of the segment
  std::uint64_t offset = 0;
  std::uint64_t in_log = 0;  // with those that were dropped lazily
  std::uint64_t in_segment = 0;
};

struct FrameBookmark {
  AfterFrame place;
  std::string segment_path;  // names the generation too
  model::FileMark mark;
};

// Walks the log from the sink's bookmark, like walk_log(). Returns nullopt, having done nothing, if
// there is no bookmark that still applies. `sink` may be null.
template <class Handler>
Result<std::optional<bool>> walk_from_bookmark(const StoreMap& map, const WalkOptions& options,
                                               model::ResumableSink* sink, Handler& handler) {
  const FrameBookmark* const bookmark = sink != nullptr ? sink->bookmark<FrameBookmark>() : nullptr;
  if (bookmark == nullptr || bookmark->place.in_log < map.start.ordinal ||
      bookmark->place.position >= map.segments.size() ||
      map.segment_path(map.segments[bookmark->place.position]) != bookmark->segment_path) {
    return std::nullopt;
  }
  const AfterFrame place = bookmark->place;
  // No horizon is fixed, because that reads every header of the segment.
  const auto image = map.open_segment(place.position);
  if (!image || !bookmark->mark.matches((*image)->file())) {
    return std::nullopt;
  }
  sink->resume();
  handler.skip(place.in_log - map.start.ordinal, place.in_segment);
  VARVE_ASSIGN(bool more, walk_image(map, place.position, **image, place.offset, options, handler));
  for (std::size_t next = place.position + 1; more && next < map.segments.size(); ++next) {
    VARVE_ASSIGN(more, walk_one_segment(map, next, options, handler));
  }
  return more;
}

inline Result<FrameBookmark> bookmark_at(const SegmentContext& segment, const AfterFrame& place) {
  VARVE_ASSIGN(const model::FileMark mark, model::FileMark::at(segment.image.file(), place.offset));
  return FrameBookmark{place, segment.path(), mark};
}

}  // namespace varve::arena
