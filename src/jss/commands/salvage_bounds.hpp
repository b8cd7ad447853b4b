// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes a salvaged archive one that Jetstream can replay. The server passes missing sequence
// numbers only inside the bounds of a sealed segment, where a compaction leaves them too.
#pragma once

#include <cstdint>

#include "varve/file_system.hpp"

namespace varve::jss {

// Raises the highest sequence number in the header before each gap, after sealing the segment if
// necessary. The gap up to `server_last_seq` counts too, and is recorded. No block changes. The
// headers are overwritten in place, so `archive` must not be published yet.
Result<void> cover_gaps(io::FileSystem& files, io::Directory& archive,
                        std::uint64_t server_last_seq);

}  // namespace varve::jss
