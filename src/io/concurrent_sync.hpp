// SPDX-License-Identifier: MIT OR Apache-2.0
// A sync during which another thread may go on writing to the same handle.
#pragma once

#include "io/ability.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

// What a File also implements if it allows that. Find it with ability<ConcurrentSync>().
class ConcurrentSync {
 public:
  virtual ~ConcurrentSync() = default;
  // As File::data_sync() for the writes that returned before the call. Meanwhile another thread may
  // make any call on the handle except a sync, since the system reports a lost write to only one.
  // A failure does not poison the handle: the caller must stop using it.
  virtual Result<void> data_sync_concurrently() const = 0;
};

}  // namespace varve::io
