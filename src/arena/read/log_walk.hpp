// SPDX-License-Identifier: MIT OR Apache-2.0
// All segments of a store, one after the other: the walk that verify, cat, state and stats share.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"
#include "arena/read/walker.hpp"
#include "base/reasons.hpp"
#include "varve/finding.hpp"

namespace varve::arena {

class LossJudge;

// A segment as the walk's callbacks see it.
struct SegmentContext {
  const StoreMap& map;
  std::size_t position;  // in map.segments
  const SegmentImage& image;
  mutable std::shared_ptr<LossJudge> judge = {};  // see judge_of() in log/losses.hpp

  bool is_final() const { return map.is_final(position); }
  const SegmentFile& file() const { return map.segments[position]; }
  std::string path() const { return map.segment_path(file()); }
  std::uint64_t global(std::uint64_t offset) const {
    return map.geometry.global_offset(file().number, offset);
  }
};

// The base of a handler (walk_run) that keeps no payload. It has each worker's memory, and does
// nothing in the callbacks that a subclass does not replace.
class ScratchHandler {
 public:
  explicit ScratchHandler(unsigned threads) : scratch_(base::thread_count(threads)) {}
  void begin(auto&, const RawChunk&) {}
  std::byte* room(auto&, const PlannedFrame& planned, unsigned worker) {
    return scratch_[worker].room.reserve(planned.header.raw_len);
  }
  void frame(auto&, const PlannedFrame&, base::ByteSpan, unsigned) {}
  void finish(auto&, unsigned) {}

 protected:
  PayloadScratch& scratch_of(unsigned worker) { return scratch_[worker].payload; }

 private:
  struct Scratch {
    base::Buffer room;
    PayloadScratch payload;
  };
  std::vector<Scratch> scratch_;
};

// Opens a segment; one that is gone is ErrorCode::locked, reasons::k_changing. The first call on a
// pinned map fixes the end of a log that is being written, for all walks under those pins.
Result<std::unique_ptr<SegmentImage>> open_for_walk(const StoreMap& map, std::size_t position);

// Evidence that a segment's log once continued past its end: `frames-behind-end`,
// `committed-end-ahead`, and `early-end` for a closed segment.
Result<std::vector<Finding>> end_findings(const SegmentContext& segment, const SegmentEnd& end,
                                          const WalkOptions& options);

// Walks one opened segment of the map from `start`, where a frame or the end is. Callbacks, besides
// the handler of walk_run:
//   handler.segment(const SegmentContext&)                        before its first frame
//   handler.damage(const SegmentContext&, const Damage&) -> Result<bool>      false stops
//   handler.end(const SegmentContext&, const SegmentEnd&, TailScanner&) -> Result<void>
//   handler.early_end(Finding)                                    each of end_findings(); may be an
//   error
// False if the walk was stopped.
template <class Handler>
Result<bool> walk_image(const StoreMap& map, std::size_t position, const SegmentImage& image,
                        std::uint64_t start, const WalkOptions& options, Handler& handler) {
  const SegmentContext context{map, position, image};
  TailScanner scanner(image);
  handler.segment(context);
  VARVE_ASSIGN(const SegmentEnd end,
               walk_segment(
                   image, context.is_final(), start, options, handler,
                   [&](const Damage& damage) { return handler.damage(context, damage); }, scanner));
  if (end.kind == SegmentEnd::Kind::stopped) {
    return false;
  }
  VARVE_TRY(handler.end(context, end, scanner));
  VARVE_ASSIGN(std::vector<Finding> findings, end_findings(context, end, options));
  bool damaged = false;
  for (Finding& finding : findings) {
    damaged = damaged || finding.severity == Severity::error;
    handler.early_end(std::move(finding));
  }
  return !damaged || options.policy != Policy::strict;
}

// The same from its beginning.
template <class Handler>
Result<bool> walk_one_segment(const StoreMap& map, std::size_t position, const WalkOptions& options,
                              Handler& handler) {
  VARVE_ASSIGN(const auto image, open_for_walk(map, position));
  return walk_image(map, position, *image, 0, options, handler);
}

// Leaves out the records that were dropped lazily.
template <class Handler>
Result<bool> walk_log(const StoreMap& map, const WalkOptions& options, Handler& handler) {
  for (std::size_t position = 0; position < map.segments.size(); ++position) {
    const LogPlace start = std::max(map.start.place, {map.segments[position].number, 0});
    if (start.segment != map.segments[position].number) {
      continue;
    }
    VARVE_ASSIGN(const auto image, open_for_walk(map, position));
    VARVE_ASSIGN(const bool go_on,
                 walk_image(map, position, *image, start.offset, options, handler));
    if (!go_on) {
      return false;
    }
  }
  return true;
}

}  // namespace varve::arena
