// SPDX-License-Identifier: MIT OR Apache-2.0
// What the host queues of one process know of each other, so that a host sees a single client.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/assert.hpp"
#include "base/mutex.hpp"

namespace varve::serve {

// Thread-safe. Its times are steady ones. A queue is named by its address.
class HostShare {
 public:
  // What a queue has learnt from a request.
  struct Pace {
    std::int64_t not_before_us = 0;
    bool is_limited = false;  // the host has refused it, and gets one request until it answers
  };

  // Takes one of the host's `limit` places for a request, unless none is free or it needs a pause.
  // A queue that has half of them leaves the next one to another that waits, so none starves.
  bool try_begin(const std::string& host, const void* queue, unsigned limit, std::int64_t now_us) {
    const base::MutexLock lock(mutex_);
    Use& use = hosts_[host];
    limit = use.pace.is_limited ? 1 : limit;
    const bool is_awaited =
        use.waiter != nullptr && use.waiter != queue && now_us - use.waited_us < k_max_poll_us;
    const auto own = static_cast<unsigned>(use.requests.count(queue));
    if (use.requests.size() >= limit || now_us < use.pace.not_before_us ||
        (is_awaited && own >= limit / 2)) {
      if (!is_awaited) {
        use.waiter = queue;
        use.waited_us = now_us;
      }
      return false;
    }
    use.waiter = use.waiter == queue ? nullptr : use.waiter;
    use.requests.insert(queue);
    return true;
  }

  void end(const std::string& host, const void* queue, std::int64_t now_us, const Pace& pace) {
    const base::MutexLock lock(mutex_);
    Use& use = hosts_.at(host);
    VARVE_ASSERT(use.requests.contains(queue));
    use.requests.extract(queue);
    // The answer to an earlier request does not end a pause.
    const bool is_paused = now_us < use.pace.not_before_us;
    use.pace = {std::max(use.pace.not_before_us, pace.not_before_us),
                pace.is_limited || (is_paused && use.pace.is_limited)};
    if (use.requests.empty() && now_us >= use.pace.not_before_us) {
      hosts_.erase(host);
    }
  }

 private:
  // A queue that waits asks ten times per second.
  static constexpr std::int64_t k_max_poll_us = 1'000'000;

  struct Use {
    std::multiset<const void*> requests;  // the queue of each open one
    Pace pace;
    const void* waiter = nullptr;
    std::int64_t waited_us = 0;
  };

  base::Mutex mutex_;
  std::map<std::string, Use> hosts_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace varve::serve
