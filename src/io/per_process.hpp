// SPDX-License-Identifier: MIT OR Apache-2.0
// A cache with a mutex that a forked child can use. The child starts with a new one and never
// touches its parent's, which another thread may have been holding at the fork.
#pragma once

#include <atomic>
#include <memory>

#include "io/fork.hpp"

namespace varve::io {

template <class T>
class PerProcess {
 public:
  PerProcess() = default;
  ~PerProcess() {
    const Owned* const owned = owned_;
    if (owned != nullptr && !owned->process.inherited()) {
      delete owned;
    }
  }
  PerProcess(const PerProcess&) = delete;
  PerProcess& operator=(const PerProcess&) = delete;

  // This process's object, made on first use. Thread-safe.
  T& get() const {
    Owned* owned = owned_;
    while (owned == nullptr || owned->process.inherited()) {
      auto fresh = std::make_unique<Owned>();
      if (owned_.compare_exchange_strong(owned, fresh.get())) {
        return fresh.release()->value;
      }
    }
    return owned->value;
  }

 private:
  struct Owned {
    ProcessTag process;
    T value;
  };
  mutable std::atomic<Owned*> owned_ = nullptr;
};

}  // namespace varve::io
