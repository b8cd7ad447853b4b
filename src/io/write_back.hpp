// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets the disk work while a writer prepares the rest of what it is about to sync.
#pragma once

#include <fcntl.h>

#include "io/system_file.hpp"

namespace varve::io {

// Starts to write the file's dirty pages, without waiting for them. It makes nothing durable, and
// the next sync still reports any error. Does nothing unless it is a file of the system.
inline void start_write_back(const File& file) {
  if (const auto descriptor = descriptor_of(file)) {
    ::sync_file_range(*descriptor, 0, 0, SYNC_FILE_RANGE_WRITE);
  }
}

}  // namespace varve::io
