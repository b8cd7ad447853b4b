// SPDX-License-Identifier: MIT OR Apache-2.0
// POSIX record locks, which other programs use and which flock neither sees nor excludes.
#pragma once

#include "varve/file_system.hpp"

namespace varve::io {

// Takes a shared record lock on the whole file without waiting; closing the file releases it. The
// file may be read-only. ErrorCode::locked if an exclusive record lock is held, and ENOTSUP for a
// file that is not the operating system's.
Result<void> lock_records_shared(const File& file);

}  // namespace varve::io
