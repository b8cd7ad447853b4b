// SPDX-License-Identifier: MIT OR Apache-2.0
// What a queue's policy allows: when its next job may start, and when a failed one is tried again.
#pragma once

#include <map>
#include <set>

#include "tay/queue/files/error_log.hpp"
#include "varve/tay_policy.hpp"

namespace varve::tay {

// Counts the runs of one queue. Times are those of JobEngine::elapsed_ms().
//
// A service that limits its callers sees a call at some moment during the run, not at its start. A
// run therefore counts against the rate for a period after its end. So that long runs do not lower
// the rate much, the end is taken to be at most a quarter of the period, or a second, after the
// start.
class QueueGate {
 public:
  explicit QueueGate(const QueuePolicy& policy) : policy_(policy) {}
  const QueuePolicy& policy() const { return policy_; }

  // From when `job` may start; k_nil until the policy changes or a run ends.
  std::uint64_t opens_at(const Id& job = {}) const;
  // The run began `age_ms` before `now`.
  void start(const Id& job, std::uint64_t now, std::uint64_t age_ms = 0);
  // Ignores a job that does not run.
  void end(const Id& job, std::uint64_t now);

 private:
  QueuePolicy policy_;
  std::map<Id, std::uint64_t> runs_;            // with their elements of `counted_until_`
  std::multiset<std::uint64_t> counted_until_;  // the latest `rate` ones
};

// When a retryable job is to become available. The log allows only the format's own wait, so that
// is in `job.eligible_at` even if the job's worker or `policy`, which may be null, chose another.
std::uint64_t retry_due_ms(const Job& job, const QueuePolicy* policy, const ErrorLog& notes);
// The milliseconds that a job waits after that attempt, without the jitter. `policy` may be null.
std::uint64_t backoff_after(std::uint32_t failed_attempt, const QueuePolicy* policy);

}  // namespace varve::tay
