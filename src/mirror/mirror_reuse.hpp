// SPDX-License-Identifier: MIT OR Apache-2.0
// The parts of a rewritten segment that the mirror already has. A compaction keeps the numbers of
// blocks and the bytes of every frame that it does not change, so:
//
//   1. Fetch the header and the block index of the new generation.
//   2. Pair each block with the local one of the same number whose index entry is equal but for
//      its offset.
//   3. Fetch the last four bytes of those frames, which are the checksum of their content, and keep
//      the pairs that agree. Equal sizes alone would miss a rewritten timestamp.
//
// None of this is trusted: the assembled segment is verified in full.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "mirror/mirror_download.hpp"

namespace varve::serve {

// Bytes of the new generation that need no download.
struct HeldRange {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  std::uint64_t local_offset = 0;  // in the earlier generation, unless `bytes` holds them
  std::string bytes = {};          // the header or the index
};

// Ascending and disjoint. `header`: the first 256 bytes of `generation`, or empty to fetch them.
// Frames whose last byte `has_byte` are left out. Errors: those of requests; an unusable local file
// or index gives fewer ranges.
Result<std::vector<HeldRange>> find_held_ranges(
    RemoteArchive& archive, const std::string& segment, const Generation& generation,
    std::string header, const DownloadOptions& options,
    const std::function<bool(std::uint64_t offset)>& has_byte);

}  // namespace varve::serve
