// SPDX-License-Identifier: MIT OR Apache-2.0
// The frames of a segment by their headers alone: fast, and unproven. For `info`, `verify --quick`
// and for fixing the end of a segment that another process is writing.
#pragma once

#include <cstdint>

#include "arena/read/chunk_reader.hpp"

namespace varve::arena {

// The seqs at both ends of consecutive frames. No checksum covers them, so one may be odd. A
// batch's mark is replaced by its count as soon as a neighbour shows that.
struct SeqRun {
  std::uint64_t frames = 0;
  std::uint32_t first = 0;
  std::uint32_t second = 0;
  std::uint32_t last = 0;
  std::uint32_t settled = 0;  // the next one, counted from the last two that agree

  void add(std::uint32_t seq) {
    if (frames != 0 && seq != last + 1) {
      seq = decode(seq);
    }
    first = frames == 0 ? seq : first;
    second = frames == 1 ? seq : second;
    settled = (frames++ == 0 || seq == last + 1 ? seq : settled) + 1;
    last = seq;
  }

 private:
  // Returns the count that `seq` stands for. If instead the last one was a mark, corrects that.
  std::uint32_t decode(std::uint32_t seq);
};

struct HeaderSummary {
  std::uint64_t frames = 0;
  std::uint64_t raw_bytes = 0;     // payloads after decompression
  std::uint64_t stored_bytes = 0;  // data as stored, without headers
  RunEnd end;
  SeqRun seqs;
};

// Steps 1 to 6 of section 3.2 from the frame at `from` to the first thing that is not a frame. It
// also stops at a frame that begins at `to` or later, and at the image's unfinished batch, which it
// reports as invalid.
Result<HeaderSummary> walk_headers(const SegmentImage& image, std::uint64_t from = 0,
                                   std::uint64_t to = UINT64_MAX);

// The same steps for the one header at `offset`.
Result<HeaderCheck> check_header_at(const SegmentImage& image, std::uint64_t offset);

// Of the first two headers from `offset` on, as far as they are those of frames.
Result<SeqRun> leading_seqs(const SegmentImage& image, std::uint64_t offset = 0);

// Of a closed segment, if its headers lead to its end marker.
SeqRun closing_seqs(const SegmentRun& run, std::uint32_t segment);

}  // namespace varve::arena
