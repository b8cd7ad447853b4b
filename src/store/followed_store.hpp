// SPDX-License-Identifier: MIT OR Apache-2.0
// The views of a follower's polls, and whether a poll is due. A view that can grow serves until it
// is outdated. Any other is opened for each poll, after a comparison of all the store's files.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "store/change_watch.hpp"
#include "varve/store.hpp"

namespace varve::store {

class FollowedStore {
 public:
  using Open = std::function<Result<std::unique_ptr<StoreView>>()>;
  using Poll = std::function<Result<void>(StoreView&)>;

  FollowedStore(io::FileSystem& files, std::string path, Open open)
      : watch_(files, std::move(path)), open_(std::move(open)) {}

  // Call it right before read(). False if that would show what the last one did.
  bool changed();
  // Calls `poll` with the store as it is now. After a failure, changed() is true.
  Result<void> read(const Poll& poll);

 private:
  ChangeWatch watch_;
  Open open_;
  std::unique_ptr<StoreView> kept_;  // null unless it can grow
};

}  // namespace varve::store
