// SPDX-License-Identifier: MIT OR Apache-2.0
// For checks of a job server's health. The store itself notices a lost directory only at its next
// write, which an idle server does not make.
#pragma once

#include <string>
#include <utility>

#include "io/join.hpp"
#include "tay/codec/layout.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

// Thread-safe. It watches the lock file, which also shows that a directory was only emptied.
class StorePresence {
 public:
  // This process holds the store's lock. `files` outlives the object.
  static Result<StorePresence> watch(io::FileSystem& files, const std::string& store_path) {
    std::string path = io::join(store_path, std::string(k_lock_name));
    VARVE_ASSIGN(const io::FileIdentity lock, files.identity_of(path));
    return StorePresence(files, std::move(path), lock);
  }

  // Fails unless the path still leads to that store. Costs one stat call.
  Result<void> check() const {
    const auto named = files_->identity_of(lock_path_);
    if (named && named->same_object(lock_)) {
      return {};
    }
    return fail(ErrorCode::locked, "owner_lost",
                "the queue's directory was deleted or replaced, or cannot be reached");
  }

 private:
  StorePresence(io::FileSystem& files, std::string lock_path, const io::FileIdentity& lock)
      : files_(&files), lock_path_(std::move(lock_path)), lock_(lock) {}

  io::FileSystem* files_;
  std::string lock_path_;
  io::FileIdentity lock_;
};

}  // namespace varve::tay
