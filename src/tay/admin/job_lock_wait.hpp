// SPDX-License-Identifier: MIT OR Apache-2.0
// How the `job` commands wait for a store that another process owns.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "io/range_lock.hpp"
#include "tay/write/owner_signals.hpp"

namespace varve::tay {

// How long a lock is awaited whose holder does not listen, such as another `job add`.
inline constexpr std::chrono::seconds k_lock_wait(2);
inline constexpr std::chrono::milliseconds k_job_poll_interval(20);

// Waits for the store's lock: briefly, or up to `longest` while another process gives `signal`.
class LockWait {
 public:
  LockWait(io::FileSystem& files, const std::string& path, std::uint64_t signal,
           std::chrono::milliseconds longest)
      : root_(files.open_directory(path)), signal_(signal), end_(seen_at_ + longest) {}

  // Sleeps a moment; false if the time is up.
  bool again() {
    const auto now = std::chrono::steady_clock::now();
    if (root_ && now < end_ && io::RangeLocks(**root_).held_elsewhere(signal_, signal_ + 1)) {
      seen_at_ = now;
    }
    std::this_thread::sleep_for(k_job_poll_interval);
    return now < seen_at_ + k_lock_wait;
  }

 private:
  Result<std::unique_ptr<io::Directory>> root_;
  std::uint64_t signal_;
  std::chrono::steady_clock::time_point seen_at_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point end_;
};

}  // namespace varve::tay
