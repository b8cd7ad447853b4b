// SPDX-License-Identifier: MIT OR Apache-2.0
// How the jobs of one queue are handed out, to workers of every kind.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace varve::tay {

// The defaults are those of a queue without a policy. No duration may exceed a year.
struct QueuePolicy {
  std::uint32_t concurrency = 0;  // the most jobs that run at once; 0: no limit
  // The most runs that start within any period, up to a million; 0: no limit.
  std::uint32_t rate = 0;
  std::uint64_t rate_period_ms = 1000;
  // A connected worker gets a job from the queue with the highest priority that may start one.
  std::int32_t priority = 0;
  bool paused = false;  // no job starts
  // The wait after a job's first failure, which doubles with each further one up to
  // `max_backoff_ms`. 0: the format's wait, from a second up to a minute.
  std::uint64_t backoff_ms = 0;
  std::uint64_t max_backoff_ms = 86'400'000;  // counts as `backoff_ms` if it is less

  friend bool operator==(const QueuePolicy&, const QueuePolicy&) = default;
};

using QueuePolicies = std::map<std::string, QueuePolicy, std::less<>>;  // by the queue's key

}  // namespace varve::tay
