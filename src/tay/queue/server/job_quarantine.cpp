// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/server/job_quarantine.hpp"

#include <algorithm>

namespace varve::tay {

namespace {

// More groups mean fewer crashes until the culprit is found, and a longer wait for the others.
constexpr std::uint64_t k_suspect_groups = 4;

}  // namespace

bool Quarantine::admits(const std::string& process, std::uint64_t level) const {
  const auto found = level < k_suspect_level ? processes_.end() : processes_.find(process);
  if (found == processes_.end() || found->second.suspects == 0) {
    return true;
  }
  return level == found->second.level && level < k_alone_level &&
         found->second.suspects < levels_.at(level).peak / k_suspect_groups;
}

void Quarantine::begin(const std::string& process, const JobId& job, std::uint64_t level) {
  Process& host = processes_[process];
  const Member member{level, host.total_runs - host.members.size(),
                      host.total_suspects - host.suspects};
  if (!host.members.emplace(job, member).second) {
    return;
  }
  ++host.total_runs;
  if (level >= k_suspect_level) {
    ++host.total_suspects;
    ++host.suspects;
    host.level = level;
    Level& group = levels_[level];
    ++group.running;
    group.peak = std::max<std::uint64_t>(group.peak, group.running + group.deferred.size());
  }
}

void Quarantine::end(const std::string& process, const JobId& job) {
  const auto found = processes_.find(process);
  if (found == processes_.end()) {
    return;
  }
  Process& host = found->second;
  if (const auto member = host.members.extract(job);
      member && member.mapped().level >= k_suspect_level) {
    --host.suspects;
    --levels_.at(member.mapped().level).running;
  }
  if (host.members.empty()) {
    processes_.erase(found);
  }
}

Quarantine::Company Quarantine::company(const std::string& process, const JobId& job) const {
  const auto found = processes_.find(process);
  if (found == processes_.end() || !found->second.members.contains(job)) {
    return Company::suspects;
  }
  const Process& host = found->second;
  const Member& member = host.members.at(job);
  if (host.total_suspects - member.earlier_suspects > (member.level >= k_suspect_level ? 1U : 0U)) {
    return Company::suspects;
  }
  return host.total_runs - member.earlier_runs > 1 ? Company::unsuspected : Company::none;
}

void Quarantine::defer(const JobId& job, std::uint64_t level) {
  Level& group = levels_[level];
  group.deferred.push_back(job);
  group.peak = std::max<std::uint64_t>(group.peak, group.running + group.deferred.size());
}

std::optional<JobId> Quarantine::take(const std::string& process,
                                      const std::function<bool(const JobId&)>& wanted) {
  for (auto& [level, group] : levels_) {
    if (!admits(process, level)) {
      continue;
    }
    if (const auto found = std::ranges::find_if(group.deferred, wanted);
        found != group.deferred.end()) {
      const JobId job = *found;
      group.deferred.erase(found);
      return job;
    }
  }
  return std::nullopt;
}

std::vector<JobId> Quarantine::take_all_if_idle() {
  std::vector<JobId> out;
  if (std::ranges::any_of(levels_, [](const auto& one) { return one.second.running != 0; })) {
    return out;
  }
  // A level that still has jobs keeps its peak, or its groups would become ever smaller.
  std::erase_if(levels_, [](const auto& one) { return one.second.deferred.empty(); });
  for (auto& [level, group] : levels_) {
    out.insert(out.end(), group.deferred.begin(), group.deferred.end());
    group.deferred.clear();
  }
  return out;
}

}  // namespace varve::tay
