// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes a salvaged archive one that Jetstream can replay. The server passes missing sequence
// numbers only inside the bounds of a sealed segment, where a compaction leaves them too.
#pragma once

#include <cstdint>
#include <optional>

#include "jss/read/archive.hpp"
#include "jss/read/segment_file.hpp"
#include "varve/file_system.hpp"

namespace varve::jss {

// Whether the sequence bounds of a header whose checksum cannot be verified are credible: they
// agree exactly with its row count, or they allow that count and the file was truncated.
bool has_credible_bounds(const SegmentHead& head, std::uint64_t file_bytes);

// Of a sealed segment without its index: how many rows its header states beyond the `found` ones.
// nullopt if it states no more, or is not credible.
std::optional<std::uint64_t> rows_lost_by_header(const OpenSegment& segment, std::uint64_t found);

// Raises the highest sequence number in the header before each gap, after sealing the segment if
// necessary. The gap up to `server_last_seq` counts too, and is recorded. No block changes. The
// headers are overwritten in place, so `archive` must not be published yet.
Result<void> cover_gaps(io::FileSystem& files, io::Directory& archive,
                        std::uint64_t server_last_seq);

}  // namespace varve::jss
