// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading, decompressing and decoding one block of a file, and the finding if that fails. One a
// thread.
#pragma once

#include <cstdint>
#include <optional>

#include "jss/codec/block.hpp"
#include "jss/codec/frame_prefix.hpp"
#include "jss/read/archive.hpp"

namespace varve::jss {

// Distinguishes a frame from another one at its place, by its last bytes: the checksum of its
// content.
std::uint64_t frame_stamp(const FrameRef& frame, base::ByteSpan end_of_frame);
Result<std::uint64_t> read_frame_stamp(const SegmentFile& file, const FrameRef& frame);

class BlockReader {
 public:
  explicit BlockReader(std::uint64_t max_memory_bytes) : max_memory_bytes_(max_memory_bytes) {}

  // Decodes into `block`. The finding has stage decode (or the code `limit`); an Error is the
  // system's, or says that the file became shorter. A frame of an active file that was written to
  // meanwhile is read again once before it is called damaged.
  Result<std::optional<Finding>> read(const OpenSegment& segment, const FrameRef& frame,
                                      std::uint64_t index, Block& block);
  // Decodes the columns up to `last` from a verified prefix of a sealed block. False if that fails
  // for any reason, which read() then reports if it is the segment's fault.
  bool read_prefix(const SegmentFile& file, const IndexEntry& entry, FramePrefix prefix,
                   LastColumn last, Block& block);
  // Decodes a frame that came from elsewhere.
  std::optional<Fault> decode(base::ByteSpan bytes, Block& block) {
    return decoder_.decode(bytes, max_memory_bytes_, block);
  }
  // The frame's bytes, without its prefix; good until the next read().
  base::ByteSpan frame() const { return frame_; }

 private:
  Result<std::optional<Fault>> attempt(const SegmentFile& file, const FrameRef& frame,
                                       Block& block);

  std::uint64_t max_memory_bytes_;
  FrameDecoder decoder_;
  base::Bytes memory_;
  base::ByteSpan frame_;
};

}  // namespace varve::jss
