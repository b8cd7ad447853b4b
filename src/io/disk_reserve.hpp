// SPDX-License-Identifier: MIT OR Apache-2.0
// Disk space that a writer sets aside, because freeing space (a new generation, an epoch, a note)
// takes some first.
//
// The reserve is one file of zeros in the store's directory. It holds no data: readers and copies
// ignore it, it is never synced, and anyone may delete it. The caller holds the store's writer
// lock.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::io {

inline constexpr std::string_view k_reserve_name = ".varve-reserve";

// ENOSPC or EDQUOT.
bool is_out_of_space(const Error& error);

// Creates the reserve, or grows it to `bytes`; never shrinks it. After a failure, such as a full
// disk, the reserve is as large as before.
Result<void> hold_reserve(Directory& home, std::uint64_t bytes);

// Deletes the reserve. Returns its size, or 0 if there was none.
Result<std::uint64_t> release_reserve(Directory& home);

// Runs `step`. If that runs out of space, releases the reserve, runs `step` once more, and takes
// the reserve again where possible. `step` must leave nothing behind when it fails, and needs about
// `needed_bytes`. A final lack of space is explained as by explain_full_disk().
Result<void> with_reserve(Directory& home, std::uint64_t needed_bytes,
                          const std::function<Result<void>()>& step);

// What this process may still write on the file system of `directory`; nullopt if unknown.
std::optional<std::uint64_t> free_bytes(const Directory& directory);
// The same, but for root with the blocks that the file system keeps for it.
std::optional<std::uint64_t> max_free_bytes(const Directory& directory);

// Adds to an out-of-space error how many bytes to free, so that a step of `needed_bytes` succeeds.
// Returns other errors, and those that are already explained, unchanged.
Error explain_full_disk(Error error, const Directory& home, std::uint64_t needed_bytes);
// Whether that was done: the `expected` of such an error is the number of bytes to free.
bool names_space_to_free(const Error& error);

}  // namespace varve::io
