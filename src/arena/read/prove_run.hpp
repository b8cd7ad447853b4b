// SPDX-License-Identifier: MIT OR Apache-2.0
// The frames of a segment proven as fast as the machine allows, for who wants to know no more than
// where they end. Each thread reads pieces of its own and takes a place in them for the beginning
// of a frame; the piece counts only if the frames before it end exactly there.
#pragma once

#include <cstdint>
#include <functional>

#include "arena/codec/batch_mark.hpp"
#include "arena/read/segment_image.hpp"

namespace varve::arena {

struct ProvenRun {
  std::uint64_t end = 0;  // behind the last frame
  std::uint64_t frames = 0;
  LargestSeq largest_seq = {};
};

// Proves frames that touch each other from the beginning of the segment, by all of section 3.2.
// Stops in front of whatever is not a sound frame, could not be read or needs more than
// `max_unit_bytes` of memory; what that is, is for walk_segment() to say.
// `progress`, if given, is told now and then how far it is proven, on the calling thread. Does
// nothing for a segment so short that it is not worth it.
ProvenRun prove_run(const SegmentImage& image, unsigned threads, std::uint64_t max_unit_bytes,
                    const std::function<void(std::uint64_t end)>& progress = nullptr);

}  // namespace varve::arena
