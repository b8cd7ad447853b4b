// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading consecutive frames from a known place, normally with one read call. It stops at anything
// unusual, and leaves the explanation to its caller.
#pragma once

#include <span>
#include <vector>

#include "arena/read/walker.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena {

// One thread at a time. Payloads are valid until the next read.
class FrameReader {
 public:
  // read() skips no more than this.
  static constexpr std::uint64_t k_max_skipped_bytes = 4096;
  // A batch stays in the second-level cache.
  static constexpr std::size_t k_max_batch_bytes = std::size_t{256} << 10;

  struct Request {
    Position from;
    std::uint64_t skip = 0;  // frames
    std::size_t limit = 1;
    std::size_t batch_bytes = 0;            // about how much to read, unless `limit` is 1
    std::uint64_t end_offset = UINT64_MAX;  // global; no frame that begins there or later is read
  };

  static bool may_skip(std::uint64_t frames) {
    return frames <= k_max_skipped_bytes / k_header_bytes;
  }

  // The valid frames after the skipped ones, as they are stored. `file` is the segment of `from`.
  std::span<const Record> read(const io::File& file, const Geometry& geometry,
                               const Request& request);
  // Whatever is at this offset.
  Result<UnitCheck> check(const SegmentImage& image, std::uint64_t offset);

  // Of the frame that was read last.
  const FrameHeader& last_header() const { return last_header_; }
  // Makes that one of the records of the last read(), with no other read since.
  void select(const Record& record) {
    last_header_ = decode_header(data_.data() + (record.position.offset - window_offset_));
  }
  std::size_t memory_bytes() const { return data_.capacity() + room_.capacity(); }

 private:
  std::uint64_t window_offset_ = 0;  // the global offset of data_
  FrameHeader last_header_;
  std::vector<Record> records_;
  base::Buffer data_;
  base::Buffer room_;
};

inline Record record_at(Position position, const FrameHeader& header, base::ByteSpan payload) {
  return {position, {position.generation, position.offset + header.frame_bytes()}, payload};
}

// The stored size of consecutive records of one segment.
inline std::size_t stored_bytes(std::span<const Record> records) {
  return records.empty() ? 0 : records.back().next.offset - records.front().position.offset;
}

}  // namespace varve::arena
