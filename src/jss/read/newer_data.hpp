// SPDX-License-Identifier: MIT OR Apache-2.0
// What a later release has written into a segment.
#pragma once

#include <cstdint>

#include "jss/read/segment_file.hpp"

namespace varve::jss {

// The error with which a writer stops at a block for which is_newer_block() is true.
Error newer_block_error(const SegmentFile& file, std::uint64_t offset, std::uint64_t length);

// For a segment of a later version: whether it has the checksums of version 1, and all of them
// match. With `is_quick`, only that of the header and the footer is checked.
Result<bool> has_matching_checksums(const SegmentFile& file, const SegmentHead& head,
                                    std::uint64_t max_memory_bytes, bool is_quick);

}  // namespace varve::jss
