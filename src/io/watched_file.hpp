// SPDX-License-Identifier: MIT OR Apache-2.0
// Stops a writer from acknowledging records that went into a file nobody can find again.
#pragma once

#include <memory>

#include "varve/file_system.hpp"

namespace varve::io {

inline constexpr const char* k_replaced_reason = "replaced";

// Wraps a writer's file, opened under its final name. Once the file was deleted, renamed or
// replaced, a sync fails with ErrorCode::io and reason "replaced", and poisons the handle.
//
// A file overwritten in place (`cp backup store`) keeps its inode. So the first change after each
// sync checks that the last bytes written are still there, and fails before it touches the copy.
// The cost is one stat and one small read per sync.
Result<std::unique_ptr<File>> watch_for_replacement(std::unique_ptr<File> file);

// The check that follows a sync, for one that bypassed the wrapper (io/concurrent_sync.hpp).
// `watched` comes from watch_for_replacement().
Result<void> check_after_sync(File& watched);

// Makes the next change check the last bytes written, as the first one after a sync does.
void check_before_next_change(File& watched);

}  // namespace varve::io
