// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/dependency_table.hpp"

#include <ranges>

namespace varve::tay {

namespace {

bool waits_for_dependency(const Job& job) {
  return (job.state == JobState::retryable || job.state == JobState::available) &&
         (job.diagnostic == k_code_interrupted || job.diagnostic == k_code_unavailable);
}

}  // namespace

void DependencyTable::add(const std::string& key, const Job& job) {
  if (job.state == JobState::available) {
    dependencies_[key].available.insert(job.id);
  } else if (job.state == JobState::executing) {
    dependencies_[key].running.insert(job.id);
  }
  if (waits_for_dependency(job)) {
    Dependency& dependency = dependencies_[key];
    dependency.waiters.emplace(job.eligible_at, job.inserted_at, job.id);
    if (job.state == JobState::retryable) {
      dependency.sleepers.insert(job.id);
    }
  }
}

void DependencyTable::remove(const std::string& key, const Job& job) {
  if (const auto found = dependencies_.find(key); found != dependencies_.end()) {
    Dependency& dependency = found->second;
    dependency.available.erase(job.id);
    dependency.running.erase(job.id);
    dependency.sleepers.erase(job.id);
    dependency.waiters.erase({job.eligible_at, job.inserted_at, job.id});
  }
}

DependencyTable::Admission DependencyTable::probe_of(const Dependency& dependency,
                                                     const JobTable& jobs, const Holds& holds) {
  if (!dependency.running.empty()) {
    return {false, std::nullopt};
  }
  for (const auto& [eligible_at, inserted_at, id] : dependency.waiters) {
    if (!is_on_hold(holds, *jobs.find(id))) {
      return {false, id};
    }
  }
  return {};
}

std::vector<Id> DependencyTable::decide(const std::string& key, const JobTable& jobs,
                                        const Holds& holds, std::uint64_t now_ms) {
  waking_.erase(key);
  const auto found = dependencies_.find(key);
  if (found == dependencies_.end()) {
    return {};
  }
  Dependency& dependency = found->second;
  if (dependency.available.empty() && dependency.running.empty() && dependency.waiters.empty()) {
    dependencies_.erase(found);
    return {};
  }
  const Admission before = std::exchange(dependency.admission, {});
  if (const auto gate = jobs.gates().find(key); gate == jobs.gates().end()) {
    // As in the original engine, a gate that was never set wakes no job.
  } else if (gate->second.is_open) {
    if (!dependency.sleepers.empty()) {
      waking_.insert(key);
    }
  } else if (now_ms < gate->second.retry_at) {
    timers_.emplace(gate->second.retry_at, key);
    dependency.admission.admits_all = false;
  } else {
    dependency.admission = probe_of(dependency, jobs, holds);
  }
  if (before.admits_all != dependency.admission.admits_all) {
    return {dependency.available.begin(), dependency.available.end()};
  }
  std::vector<Id> changed;
  for (const std::optional<Id>& id : {before.only_job, dependency.admission.only_job}) {
    if (before != dependency.admission && id && dependency.available.contains(*id)) {
      changed.push_back(*id);
    }
  }
  return changed;
}

bool DependencyTable::admits(const std::string& key, const Id& job) const {
  const auto found = dependencies_.find(key);
  return found == dependencies_.end() || found->second.admission.admits_all ||
         found->second.admission.only_job == job;
}

std::vector<std::string> DependencyTable::keys() const {
  const auto all = dependencies_ | std::views::keys;
  return {all.begin(), all.end()};
}

std::uint64_t DependencyTable::next_ms() const {
  if (!waking_.empty()) {
    return 0;
  }
  return timers_.empty() ? k_nil : timers_.begin()->first;
}

std::optional<std::string> DependencyTable::take_due_key(std::uint64_t now_ms) {
  if (timers_.empty() || timers_.begin()->first > now_ms) {
    return std::nullopt;
  }
  return timers_.extract(timers_.begin()).value().second;
}

std::optional<Id> DependencyTable::take_sleeper() {
  if (waking_.empty()) {
    return std::nullopt;
  }
  std::set<Id>& sleepers = dependencies_.at(*waking_.begin()).sleepers;
  const Id id = sleepers.extract(sleepers.begin()).value();
  if (sleepers.empty()) {
    waking_.erase(waking_.begin());
  }
  return id;
}

}  // namespace varve::tay
