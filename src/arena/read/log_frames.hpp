// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading a stretch of a log whose ends are known, frame by frame and one after the other: what
// compaction copies, and what it verifies before it publishes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "arena/codec/manifest.hpp"
#include "arena/read/walker.hpp"

namespace varve::arena {

struct StoredFrame {
  LogPlace place;
  FrameHeader header;
  base::ByteSpan data;     // as stored
  base::ByteSpan payload;  // as it was appended
};

// What stands where a frame should be: ErrorCode::damaged, corrupt-frame.
inline std::unexpected<Error> not_a_frame(const SegmentImage& image, std::uint64_t offset,
                                          const Fault& fault) {
  Error error;
  error.code = ErrorCode::damaged;
  error.path = image.file().path();
  error.offset = offset;
  error.unit = "frame";
  error.reason = "corrupt-frame";
  error.expected = fault.expected;
  error.actual = fault.actual;
  error.message = std::string("a frame in the middle of the log is corrupt, reason ") +
                  (*fault.word != '\0' ? fault.word : "end");
  return std::unexpected(std::move(error));
}

// Calls visit(const StoredFrame&) -> Result<void> for each frame in [from, to), with the complete
// check of section 3.2. Both places are where a frame begins or the log ends.
template <class Visit>
Result<void> each_frame(const io::Directory& directory, const Geometry& geometry, LogPlace from,
                        LogPlace to, Visit visit) {
  constexpr std::uint64_t k_first_read_bytes = std::uint64_t{32} << 10;
  constexpr std::uint64_t k_max_read_bytes = std::uint64_t{1} << 20;
  RawChunk chunk;
  base::Buffer room;
  for (; from.segment <= to.segment; from = {from.segment + 1, 0}) {
    const bool last = from.segment == to.segment;
    if (last && from.offset >= to.offset) {
      break;
    }
    VARVE_ASSIGN(auto file, directory.open_file(segment_name(from.segment), io::OpenMode::read));
    VARVE_ASSIGN(const auto identity, file->identity());
    const std::uint64_t logical = last ? to.offset : geometry.segment_bytes;
    const SegmentImage image(std::move(file), from.segment, std::min(identity.size_bytes, logical),
                             logical);
    ChunkReader reader(image, {from.offset}, UINT64_MAX);
    chunk.end.reset();
    for (auto bytes = k_first_read_bytes; !chunk.end;
         bytes = std::min(2 * bytes, k_max_read_bytes)) {
      reader.begin_with(bytes);
      VARVE_TRY(reader.next(chunk));
      for (const PlannedFrame& frame : chunk.frames) {
        StoredFrame stored{{from.segment, frame.offset}, frame.header, chunk.data_of(frame), {}};
        if (const auto fault = check_planned(
                frame.header, stored.data, [&] { return room.reserve(frame.header.raw_len); },
                stored.payload)) {
          return not_a_frame(image, frame.offset, *fault);
        }
        VARVE_TRY(visit(stored));
      }
    }
    if (chunk.end->kind == UnitKind::invalid || (last && chunk.end->offset < to.offset)) {
      return not_a_frame(image, chunk.end->offset, chunk.end->fault);
    }
  }
  return {};
}

}  // namespace varve::arena
