// SPDX-License-Identifier: MIT OR Apache-2.0
// Creating a store either succeeds or leaves nothing, so that the same command can be run again.
#pragma once

#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::io {

// Whether `entry` is the lost+found directory that the root of a volume has. It does not make a
// directory non-empty, and only root may be able to open it.
bool is_lost_and_found(const DirectoryEntry& entry);

// Runs `create`, which makes a file or directory at `path`. If it fails, removes what it added:
//
// 1. entries below `path` whose names start with one of `prefixes`, in that order,
// 2. `path` and its ancestors, where they did not exist before and are now empty.
//
// Nothing that existed before the call is removed or entered. Nothing at all is removed after
// EEXIST or ErrorCode::locked, because then another process may own the store. Removal is best
// effort; the result is that of `create`.
Result<void> create_or_undo(FileSystem& files, const std::string& path,
                            std::initializer_list<std::string_view> prefixes,
                            const std::function<Result<void>()>& create);

}  // namespace varve::io
