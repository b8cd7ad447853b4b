// SPDX-License-Identifier: MIT OR Apache-2.0
// Views of one store for many calls, which may come at the same time.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "io/per_process.hpp"
#include "store/change_watch.hpp"
#include "varve/store.hpp"

namespace varve::store {

struct ViewSource {
  const Format* format = nullptr;
  io::FileSystem* files = nullptr;
  std::string path;
  OpenOptions open;
  // Whether each view is to show what was written before it was taken, for as long as the program
  // runs and wherever it goes; else they may be as old as the first one.
  bool live = false;
};

class ViewPool {
 public:
  explicit ViewPool(ViewSource source);
  const ViewSource& source() const { return source_; }

  // A view that nobody else has. Opening may be dear, so one that was let go of is given again
  // while the store stays as it is.
  Result<std::shared_ptr<StoreView>> take();
  // Closes the views that nobody has, and the others when they are let go of.
  void clear();

 private:
  struct Idle;

  struct Current {
    std::mutex mutex;  // guards the others
    std::optional<ChangeWatch> watch;
    std::shared_ptr<Idle> idle;  // another one for each state of the store
  };

  const ViewSource source_;
  io::PerProcess<Current> current_;  // a forked child opens its own views and connections
};

}  // namespace varve::store
