// SPDX-License-Identifier: MIT OR Apache-2.0
// How a JobEngine obeys the gates of its jobs' availability keys.
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

bool JobEngine::is_admitted(const Job& one) const {
  return !one.has_availability_key || dependencies_.admits(jobs_.availability_key(one), one.id);
}

void JobEngine::leave_dependency(const Job& one) {
  if (one.has_availability_key) {
    dependencies_.remove(jobs_.availability_key(one), one);
  }
}

void JobEngine::enter_dependency(const Job& one) {
  if (one.has_availability_key) {
    dependencies_.add(jobs_.availability_key(one), one);
    apply_gate(jobs_.availability_key(one));
  }
}

void JobEngine::apply_gate(const std::string& key) {
  for (const Id& id : dependencies_.decide(key, jobs_, holds_, now_ms())) {
    const Index index = jobs_.index_of(id).value();
    unlist(index);
    list(index);
  }
}

void JobEngine::apply_gates() {
  for (const std::string& key : dependencies_.keys()) {
    apply_gate(key);
  }
}

Result<std::uint64_t> JobEngine::tend_gates(std::uint64_t max_jobs) {
  if (dependencies_.next_ms() != k_nil) {  // most queues have no gates, and need no clock here
    const std::uint64_t now = now_ms();
    while (const auto key = dependencies_.take_due_key(now)) {
      apply_gate(*key);
    }
  }
  std::uint64_t woken = 0;
  while (woken < max_jobs) {
    const auto id = dependencies_.take_sleeper();
    if (!id) {
      break;
    }
    const Index index = jobs_.index_of(*id).value();
    // A task that has postponed its run has chosen its own wait.
    const bool is_postponed =
        job(index).diagnostic == k_code_interrupted && deferred_until_.contains(index);
    if (!is_postponed) {
      VARVE_TRY(retry(index));
      ++woken;
    }
  }
  return woken;
}

}  // namespace varve::tay
