// SPDX-License-Identifier: MIT OR Apache-2.0
// Cuts a run of frames into chunks by their headers alone, so that the frames of several chunks can
// be checked side by side. The lengths are unproven until the frames before them are: whoever uses
// a chunk throws away what follows the first bad frame.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "arena/codec/codec.hpp"
#include "arena/read/segment_image.hpp"
#include "base/compression.hpp"

namespace varve::arena {

struct PlannedFrame {
  std::uint64_t offset = 0;  // in the segment
  FrameHeader header;
};

// Where a run of frames ends and what stands there. `frame` means that the frame at `offset` was
// not checked: it is larger than the memory limit allows, or than a header behind damage is
// trusted.
struct RunEnd {
  UnitKind kind = UnitKind::short_end;
  std::uint64_t offset = 0;
  FrameHeader header;
  Fault fault;                 // if kind is invalid; fault.offset counts from the header
  std::uint64_t frames = 0;    // of the run, if it ended with a header
  bool stopped = false;        // the consumer asked to stop: the rest is meaningless
  bool behind_damage = false;  // as in RunStart; set for judge()
};

struct RawChunk {
  std::uint64_t begin = 0;  // offset in the segment of the first byte
  base::Buffer bytes;
  std::vector<PlannedFrame> frames;  // all of them whole in `bytes`
  std::uint64_t first_frame = 0;     // frames of the run before these
  std::optional<RunEnd> end;         // set in the last chunk of the run

  base::ByteSpan data_of(const PlannedFrame& frame) const {
    return bytes.span().subspan(static_cast<std::size_t>(frame.offset - begin + k_header_bytes),
                                frame.header.comp_len);
  }
};

// Where a run begins.
struct RunStart {
  std::uint64_t offset = 0;
  // More damage may follow soon, so that chunks begin small, and a header that claims much is not
  // trusted unless it is the first. And a hurt length may have led to the image's horizon, which
  // counts no longer.
  bool behind_damage = false;
  std::uint64_t end = UINT64_MAX;  // what stands from here on is left alone
  // Of the same run, if it goes on where it was interrupted.
  std::uint64_t bytes_before = 0;
  std::uint64_t frames_before = 0;
};

class ChunkReader {
 public:
  // `max_unit_bytes`: a frame that needs more memory ends the run (RunEnd::kind == frame).
  ChunkReader(const SegmentImage& image, const RunStart& start, std::uint64_t max_unit_bytes)
      : image_(image),
        horizon_(std::min(start.end, start.behind_damage
                                         ? image.logical_bytes()
                                         : image.horizon().value_or(image.logical_bytes()))),
        start_(start),
        position_(start.offset),
        max_unit_bytes_(max_unit_bytes),
        chunk_bytes_(start.behind_damage ? k_least_chunk_bytes : k_chunk_bytes),
        planned_(start.frames_before) {}

  // For a caller that will probably stop soon. Each later chunk is twice as large.
  void begin_with(std::uint64_t chunk_bytes) { chunk_bytes_ = chunk_bytes; }
  // Fills the next chunk (its memory is reused). False when the run is over.
  Result<bool> next(RawChunk& chunk);
  // Whether the next chunk is smaller than most: reading ahead of it is not worth it.
  bool feels_its_way() const { return chunk_bytes_ < k_chunk_bytes; }

 private:
  // One read a chunk in the common case: what fits into the second-level cache.
  static constexpr std::uint64_t k_chunk_bytes = std::uint64_t{256} << 10;
  static constexpr std::uint64_t k_least_chunk_bytes = 1024;

  Result<void> extend(RawChunk& chunk, std::uint64_t end);
  std::uint64_t trusted_bytes() const;

  const SegmentImage& image_;
  std::uint64_t horizon_;
  RunStart start_;
  std::uint64_t position_;
  std::uint64_t max_unit_bytes_;
  std::uint64_t chunk_bytes_;
  std::uint64_t planned_;
  bool over_ = false;
};

}  // namespace varve::arena
