// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string>

#include "varve/file_system.hpp"

namespace varve::io {

// Syncs the directory that has `path`, unless the process may not open it.
Result<void> sync_parent(FileSystem& files, const std::string& path);

// Syncs every directory above `path` that may be opened, the nearest first. A directory that is
// there need not be durable: `mkdir` syncs nothing, and an `init` may have been killed. A power cut
// would then take it away with all that was acknowledged in it.
Result<void> sync_ancestors(FileSystem& files, const std::string& path);

}  // namespace varve::io
