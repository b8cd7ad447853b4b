// SPDX-License-Identifier: MIT OR Apache-2.0
// The frames of a segment by their headers alone: fast, and unproven. For `info`, `verify --quick`
// and for fixing the end of a segment that another process is writing.
#pragma once

#include <cstdint>

#include "arena/read/chunk_reader.hpp"

namespace varve::arena {

// The seqs at both ends of consecutive frames. No checksum covers them, so one may be odd.
struct SeqRun {
  std::uint64_t frames = 0;
  std::uint32_t first = 0;
  std::uint32_t second = 0;
  std::uint32_t last = 0;
  std::uint32_t settled = 0;  // the next one, counted from the last two that agree

  void add(std::uint32_t seq) {
    first = frames == 0 ? seq : first;
    second = frames == 1 ? seq : second;
    settled = (frames++ == 0 || seq == last + 1 ? seq : settled) + 1;
    last = seq;
  }
};

struct HeaderSummary {
  std::uint64_t frames = 0;
  std::uint64_t raw_bytes = 0;     // payloads after decompression
  std::uint64_t stored_bytes = 0;  // data as stored, without headers
  RunEnd end;
  SeqRun seqs;
};

// Steps 1 to 6 of section 3.2 from the frame at `from` to the first thing that is not a frame.
Result<HeaderSummary> walk_headers(const SegmentImage& image, std::uint64_t from = 0);

}  // namespace varve::arena
