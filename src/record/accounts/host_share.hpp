// SPDX-License-Identifier: MIT OR Apache-2.0
// What the host queues of one process know of each other, so that a host sees a single client.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "base/mutex.hpp"

namespace varve::serve {

// Thread-safe. Its times are steady ones.
class HostShare {
 public:
  // Takes one of the host's `limit` places for a request, unless none is free or it needs a pause.
  bool try_begin(const std::string& host, unsigned limit, std::int64_t now_us) {
    const base::MutexLock lock(mutex_);
    Use& use = hosts_[host];
    const bool is_free = use.requests < limit && now_us >= use.not_before_us;
    use.requests += is_free ? 1 : 0;
    return is_free;
  }

  void end(const std::string& host, std::int64_t now_us, std::int64_t not_before_us) {
    // After a longer pause, each queue must learn of it from the host, and may then give up.
    constexpr std::int64_t k_max_shared_pause_us = 60'000'000;
    const base::MutexLock lock(mutex_);
    Use& use = hosts_.at(host);
    use.not_before_us =
        std::max(use.not_before_us, std::min(not_before_us, now_us + k_max_shared_pause_us));
    if (--use.requests == 0 && now_us >= use.not_before_us) {
      hosts_.erase(host);
    }
  }

 private:
  struct Use {
    unsigned requests = 0;
    std::int64_t not_before_us = 0;
  };

  base::Mutex mutex_;
  std::map<std::string, Use> hosts_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace varve::serve
