// SPDX-License-Identifier: MIT OR Apache-2.0
// The rules that a JobEngine adds to the format's: policies of queues, holds and retries.
#include <algorithm>
#include <tuple>

#include "base/ensure.hpp"
#include "tay/queue/engine/job_engine.hpp"
#include "tay/queue/files/policy_file.hpp"

namespace varve::tay {

const QueueGate* JobEngine::gate_of(const Job& one) const {
  const auto found = gates_.find(jobs_.text(one.queue));
  return found != gates_.end() ? &found->second : nullptr;
}

// k_nil if no time is known.
std::uint64_t JobEngine::start_wait_ms(const Job& one) {
  const QueueGate* const gate = gate_of(one);
  const std::uint64_t at = gate != nullptr ? gate->opens_at(one.id) : 0;
  return at == 0 || at == k_nil ? at : at - std::min(at, elapsed_ms());
}

std::optional<std::uint64_t> JobEngine::rate_wait_ms(std::uint64_t time) const {
  std::optional<std::uint64_t> out;
  for (const auto& [queue, gate] : gates_) {
    if (const std::uint64_t at = gate.opens_at(); at > time && at != k_nil) {
      out = sooner(out, at - time);
    }
  }
  return out;
}

std::uint64_t JobEngine::due_ms(const Job& one) const {
  if (one.state != JobState::retryable) {
    return one.eligible_at;
  }
  const QueueGate* const gate = gate_of(one);
  return retry_due_ms(one, gate != nullptr ? &gate->policy() : nullptr, errors_);
}

std::uint64_t JobEngine::backoff_ms(const Job& one) const {
  const QueueGate* const gate = gate_of(one);
  return backoff_after(one.attempt, gate != nullptr ? &gate->policy() : nullptr);
}

Result<void> JobEngine::retry_in(Index index, std::uint64_t wait_ms) {
  const Job& one = job(index);
  VARVE_ENSURE(one.state == JobState::retryable);
  VARVE_TRY(errors_.put_note(one.id,
                             RetryNote{one.eligible_at, std::min(now_ms() + wait_ms, k_time_max)}));
  unlist(index);
  list(index);
  return {};
}

Result<void> JobEngine::check_function_has_ended(Index index) const {
  const Job& one = job(index);
  if ((one.state != JobState::retryable && one.state != JobState::discarded) ||
      runs_.is_free(one.id)) {
    return {};
  }
  VARVE_TRY(definition(index));  // damage to it also keeps a job in use
  return bad_call(k_still_running,
                  "the job's function is still running after its timeout, and may yet do its work; "
                  "wait until it has ended, or restart its worker, and check again before a retry");
}

Result<void> JobEngine::retry_on_request(Index index) {
  VARVE_TRY(check_retry(index));
  VARVE_TRY(retry(index));
  // At once, or a caller that awaits a dependent's result would get its old failure.
  std::ignore = resume_dependents();  // which precedes each start too
  return {};
}

// A new gate learns of recent runs from the jobs, so that a restart does not renew a rate.
void JobEngine::apply_policies(const QueuePolicies& policies) {
  for (const auto& [queue, policy] : policies) {
    gates_.erase(queue);
    if (policy != QueuePolicy()) {
      gates_.emplace(queue, policy);
    }
  }
  top_priority_ = 0;
  for (const auto& [queue, gate] : gates_) {
    top_priority_ = std::max<std::int64_t>(top_priority_, gate.policy().priority);
  }
  const std::uint64_t now = now_ms();
  const std::uint64_t elapsed = elapsed_ms();
  for (Index i = 0; i < jobs_.size(); ++i) {
    const Job& one = job(i);
    if (one.state == JobState::retryable) {
      unlist(i);
      list(i);
    }
    const auto gate = one.attempted_at != k_nil ? gates_.find(jobs_.text(one.queue)) : gates_.end();
    if (gate != gates_.end() && policies.contains(gate->first)) {
      gate->second.start(one.id, elapsed, now - std::min(now, one.attempted_at));
      if (one.state != JobState::executing && !runs_.is_in_use(one.id)) {
        gate->second.end(one.id, elapsed);
      }
    }
  }
  ++policy_changes_;
}

Result<void> JobEngine::load_policies() {
  load_leases();
  VARVE_ASSIGN(const QueuePolicies stored, read_policies(writer_.owner().root()));
  VARVE_ASSIGN(holds_, read_holds(writer_.owner().root()));
  // Neither is needed to run, so a failure leaves them to the next writer.
  std::ignore = renew_copied_file(writer_.owner().root(), k_policies_name, k_policies_stage_name);
  std::ignore = renew_copied_file(writer_.owner().root(), k_holds_name, k_holds_stage_name);
  VARVE_ENSURE(!by_queue_ && !by_worker_);  // they would offer the held jobs
  apply_policies(stored);
  apply_gates();
  VARVE_TRY(load_terms());
  review_dependents();
  return {};
}

Result<void> JobEngine::release_holds(std::span<const Index> jobs) {
  Holds rest = holds_;
  std::erase_if(rest, [this](const auto& hold) { return jobs_.find(hold.first) == nullptr; });
  VARVE_TRY(writer_.owner().check());
  for (const Index index : jobs) {
    rest.erase(job(index).id);
    if (job(index).is_dependent) {
      VARVE_TRY(waive_predecessors(job(index)));
    }
  }
  VARVE_TRY(terms_->sync());
  VARVE_TRY(write_holds(writer_.owner().root(), rest));
  holds_ = std::move(rest);
  ++policy_changes_;  // wakes the callers that wait for a job
  for (const Index index : jobs) {
    review(job(index).id);
  }
  apply_gates();
  return {};
}

QueuePolicies JobEngine::policies() const {
  QueuePolicies out;
  for (const auto& [queue, gate] : gates_) {
    out.emplace(queue, gate.policy());
  }
  return out;
}

Result<void> JobEngine::set_policies(const QueuePolicies& wanted) {
  QueuePolicies all = policies();
  QueuePolicies changed;
  for (const auto& [queue, policy] : wanted) {
    VARVE_TRY(check_policy(queue, policy));
    if (std::exchange(all[queue], policy) != policy) {
      changed.emplace(queue, policy);
    }
    if (policy == QueuePolicy()) {
      all.erase(queue);
    }
  }
  // Written even if none has changed, because a failed call may have left others in the file.
  VARVE_TRY(writer_.owner().check());
  VARVE_TRY(write_policies(writer_.owner().root(), all));
  if (!changed.empty()) {
    apply_policies(changed);
  }
  return {};
}

}  // namespace varve::tay
