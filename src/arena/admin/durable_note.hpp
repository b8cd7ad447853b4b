// SPDX-License-Identifier: MIT OR Apache-2.0
// Every record of a restored or repaired log is durable. Without committed_end to say so, a writer
// would take damage to the last ones for an unfinished write, and use their numbers again.
#pragma once

#include <string>

#include "varve/file_system.hpp"

namespace varve::arena {

// Durably notes the end of the new bare log at `path`, which has no writer yet. Leaves a store of
// Warm alone, and so a log whose end is torn or damaged, since a note would vouch for that end.
Result<void> note_durable_end(io::FileSystem& files, const std::string& path);

}  // namespace varve::arena
