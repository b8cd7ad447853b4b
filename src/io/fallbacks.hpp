// SPDX-License-Identifier: MIT OR Apache-2.0
// Substitutes for calls that NFS and many FUSE file systems lack. The operating system's file
// system and the simulated one share this code, so the crash enumeration covers it.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::io {

// Whether `outcome` failed because the kernel or file system lacks the call or one of its flags.
bool is_unsupported(const Result<void>& outcome);

// Creates a hard link under the target name of a rename; EEXIST if that name is taken.
using MakeLink = std::function<Result<void>()>;

// Renames without replacing the target, where RENAME_NOREPLACE is missing:
//
// 1. A regular file is linked to its new name, which fails atomically if the name is taken. The new
//    name is synced before the old one is removed, so a crash never loses both.
// 2. Otherwise (a directory, no hard links, or `link` is empty) the target is checked and a plain
//    rename follows. A directory can replace only an empty directory created between the two calls.
Result<void> rename_without_flag(Directory& from_directory, std::string_view from,
                                 Directory& to_directory, std::string_view to,
                                 const MakeLink& link);

// Extends `file` to `size_bytes` with written zeros, where fallocate is missing. Never writes below
// the current end. A failed write poisons the handle.
Result<void> extend_with_zeros(File& file, std::uint64_t size_bytes);

}  // namespace varve::io
