// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets one thread end the wait of another. A ring that finds nobody waiting ends the next wait.
#pragma once

#include <chrono>
#include <condition_variable>
#include <utility>

#include "base/mutex.hpp"

namespace varve::base {

class Doorbell {
 public:
  void ring() {
    const MutexLock lock(mutex_);
    has_rung_ = true;
    changed_.notify_one();
  }

  // Whether it has rung since the last call. It waits for that at most for `time`.
  bool wait_for(std::chrono::milliseconds time) {
    MutexLock lock(mutex_);
    changed_.wait_for(lock, time, [this] {
      mutex_.assume_held();
      return has_rung_;
    });
    return std::exchange(has_rung_, false);
  }

 private:
  Mutex mutex_;
  std::condition_variable changed_;
  bool has_rung_ VARVE_GUARDED_BY(mutex_) = false;
};

}  // namespace varve::base
