// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/job_graph.hpp"

#include <utility>

#include "base/assert.hpp"

namespace varve::tay {

Standing standing_of(const Job* job, bool is_free) {
  if (job == nullptr) {
    return Standing::missing;
  }
  if (!is_terminal(job->state)) {
    return Standing::unfinished;
  }
  if (!is_free) {
    return Standing::still_running;
  }
  return job->state == JobState::completed   ? Standing::completed
         : job->state == JobState::discarded ? Standing::discarded
                                             : Standing::cancelled;
}

Turn turn_of(bool is_discarded, bool always, const Standings& after, const JobTerms& terms) {
  const bool has_unfinished = after[Standing::unfinished] != 0;
  if (is_discarded) {
    return !always && has_unfinished && !after.has_failure(terms) ? Turn::resumes : Turn::stays;
  }
  if (has_unfinished || after[Standing::still_running] != 0 || after.has_loss(terms)) {
    return Turn::waits;
  }
  return !always && after.has_failure(terms) ? Turn::stops : Turn::starts;
}

void JobGraph::add(const Id& dependent, std::span<const Id> predecessors,
                   const std::function<Standing(const Id&)>& find_standing) {
  const auto [added, is_new] = dependents_.try_emplace(dependent);
  if (!is_new) {
    return;
  }
  for (const Id& id : predecessors) {
    Predecessor& one = predecessors_[id];
    if (one.dependents.empty()) {
      one.standing = find_standing(id);
    }
    one.dependents.insert(dependent);
    ++added->second[one.standing];
  }
}

void JobGraph::remove(const Id& dependent, std::span<const Id> predecessors) {
  if (dependents_.erase(dependent) == 0) {
    return;
  }
  for (const Id& id : predecessors) {
    const auto one = predecessors_.find(id);
    VARVE_ASSERT(one != predecessors_.end());
    one->second.dependents.erase(dependent);
    if (one->second.dependents.empty()) {
      predecessors_.erase(one);
    }
  }
}

std::vector<Id> JobGraph::update(const Id& predecessor, Standing now) {
  const auto found = predecessors_.find(predecessor);
  if (found == predecessors_.end() || found->second.standing == now) {
    return {};
  }
  const Standing before = std::exchange(found->second.standing, now);
  const std::set<Id>& changed = found->second.dependents;
  for (const Id& id : changed) {
    Standings& after = dependents_.at(id);
    VARVE_ASSERT(after[before] != 0);
    --after[before];
    ++after[now];
  }
  return {changed.begin(), changed.end()};
}

std::vector<Id> JobGraph::dependents_of(const Id& predecessor) const {
  const auto found = predecessors_.find(predecessor);
  if (found == predecessors_.end()) {
    return {};
  }
  return {found->second.dependents.begin(), found->second.dependents.end()};
}

const Standings* JobGraph::find(const Id& dependent) const {
  const auto found = dependents_.find(dependent);
  return found != dependents_.end() ? &found->second : nullptr;
}

}  // namespace varve::tay
