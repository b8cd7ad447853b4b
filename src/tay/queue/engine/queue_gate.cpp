// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/queue_gate.hpp"

#include <algorithm>

namespace varve::tay {

namespace {

constexpr std::uint64_t k_max_rate_margin_ms = 1000;
constexpr std::uint64_t k_rate_margin_divisor = 4;

}  // namespace

std::uint64_t QueueGate::opens_at(const Id& job) const {
  // A job's next attempt may replace its own silent run.
  if (policy_.paused ||
      (policy_.concurrency != 0 && runs_.size() - runs_.count(job) >= policy_.concurrency)) {
    return k_nil;
  }
  return policy_.rate != 0 && counted_until_.size() == policy_.rate ? *counted_until_.begin() + 1
                                                                    : 0;
}

void QueueGate::start(const Id& job, std::uint64_t now, std::uint64_t age_ms) {
  const std::uint64_t period = policy_.rate_period_ms;
  const std::uint64_t span =
      period + std::min(period / k_rate_margin_divisor, k_max_rate_margin_ms);
  const std::uint64_t until = age_ms > span ? 0 : now + span - age_ms;
  runs_[job] = until;
  if (until != 0 && policy_.rate != 0) {
    counted_until_.insert(until);
    if (counted_until_.size() > policy_.rate) {
      counted_until_.erase(counted_until_.begin());
    }
  }
}

void QueueGate::end(const Id& job, std::uint64_t now) {
  const std::uint64_t until = now + policy_.rate_period_ms;
  if (const auto run = runs_.extract(job);
      run && until < run.mapped() && counted_until_.extract(run.mapped())) {
    counted_until_.insert(until);
  }
}

std::uint64_t backoff_after(std::uint32_t failed_attempt, const QueuePolicy* policy) {
  if (policy == nullptr || policy->backoff_ms == 0) {
    return retry_interval(failed_attempt, 0).low;
  }
  std::uint64_t wait = policy->backoff_ms;
  for (std::uint32_t attempt = 1; attempt < failed_attempt && wait < policy->max_backoff_ms;
       ++attempt) {
    wait = std::min(2 * wait, policy->max_backoff_ms);
  }
  return wait;
}

std::uint64_t retry_due_ms(const Job& job, const QueuePolicy* policy, const ErrorLog& notes) {
  if (const auto noted = notes.find_note<RetryNote>(job.id);
      noted && noted->eligible_at == job.eligible_at) {
    return noted->due_at;
  }
  const bool has_failed = job.next_attempt > job.attempt;  // and was not merely interrupted
  if (policy == nullptr || policy->backoff_ms == 0 || !has_failed) {
    return job.eligible_at;
  }
  // The stored time without the format's wait is that of the failure, plus the format's jitter.
  return job.eligible_at - std::min(job.eligible_at, retry_interval(job.attempt, 0).low) +
         backoff_after(job.attempt, policy);
}

}  // namespace varve::tay
