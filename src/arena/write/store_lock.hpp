// SPDX-License-Identifier: MIT OR Apache-2.0
// The lock of a store (section 14): `.hms.lock` in the store directory, held by whoever writes.
#pragma once

#include <memory>

#include "arena/read/store_map.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

class StoreLock {
 public:
  // Creates the file if it is missing and takes it; ErrorCode::locked if another open description
  // has it. Writes the process id into it, for people. A new one may be used by whoever may use the
  // store.
  static Result<StoreLock> take(const StoreMap& map, io::Environment& environment);

 private:
  explicit StoreLock(std::unique_ptr<io::File> file) : file_(std::move(file)) {}
  std::unique_ptr<io::File> file_;  // closing it releases the lock
};

}  // namespace varve::arena
