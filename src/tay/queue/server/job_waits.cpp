// SPDX-License-Identifier: MIT OR Apache-2.0
// Finding the due jobs that no worker takes, and the workers that have stopped answering.
#include <algorithm>
#include <utility>

#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_waits_interval_ms = 500;
// Four heartbeats. A slow worker that exceeds it loses nothing, so the time can be short.
constexpr std::uint64_t k_frozen_after_ms = 2000;
// Longer than a worker takes to restart.
constexpr std::uint64_t k_report_after_ms = 10'000;

// Whether the worker runs such jobs when it has a free slot, or may yet agree to.
bool would_accept(const JobPeer& peer, std::string_view task, std::string_view queue) {
  const JobDemand& demand = peer.demand;
  const bool undecided = peer.wants_offers && !peer.missing.contains(task) &&
                         (peer.owes_answer || !peer.offered.contains(task));
  return peer.capacity != 0 && (demand.all_tasks || demand.tasks.contains(task) || undecided) &&
         (demand.queues.empty() || demand.queues.contains(queue));
}

}  // namespace

bool JobProtocol::is_frozen(const JobPeer& peer) {
  return peer.sends_heartbeats && engine_.attended_ms() - peer.heard_at_ms >= k_frozen_after_ms;
}

// Workers that take offers may be too busy to answer, so only a refusal counts against them.
void JobProtocol::find_unclaimed(std::span<JobPeer* const> peers) {
  unclaimed_.clear();
  const bool offered = std::ranges::any_of(peers, &JobPeer::wants_offers);
  for (const JobEngine::Index index : engine_.first_ready_of_each()) {
    const std::string_view task = engine_.jobs().text(engine_.job(index).worker);
    const auto runs = [task](const JobPeer* peer) {
      return peer->demand.all_tasks || peer->demand.tasks.contains(task);
    };
    const auto lacks = [task](const JobPeer* peer) { return peer->missing.contains(task); };
    if (unclaimed_.size() < k_max_named_tasks && std::ranges::none_of(peers, runs) &&
        (!offered || std::ranges::any_of(peers, lacks))) {
      unclaimed_.emplace(task);
    }
  }
}

void JobProtocol::find_unserved(std::span<JobPeer* const> peers) {
  const std::uint64_t now = engine_.attended_ms();
  JobDemand any_job;
  any_job.all_tasks = true;
  const auto before = std::exchange(unserved_, {});
  std::set<std::string_view> reported_tasks;
  for (const JobEngine::Index index : engine_.first_ready_of_each()) {
    const Job& job = engine_.job(index);
    const std::string_view task = engine_.jobs().text(job.worker);
    const std::string_view queue = engine_.jobs().text(job.queue);
    const auto accepts = [&](const JobPeer* peer) {
      return would_accept(*peer, task, queue) &&
             (peer->demand.takes_long_lists || !engine_.has_long_list(job));
    };
    const auto serves = [&](const JobPeer* peer) { return accepts(peer) && !is_frozen(*peer); };
    if (unserved_.size() == k_max_named_tasks || !engine_.may_run(any_job, job) ||
        std::ranges::any_of(peers, serves)) {
      continue;
    }
    const TaskAndQueue key(task, queue);
    if (unserved_.contains(key)) {  // the jobs with long lists come last
      continue;
    }
    const auto known = before.find(key);
    Unserved& wait = unserved_[key] = known != before.end() ? known->second : Unserved{now};
    wait.only_long_lists = engine_.has_long_list(job);
    wait.has_frozen_worker = std::ranges::any_of(peers, accepts);
    if (now - wait.since_ms < k_report_after_ms) {
      continue;
    }
    reported_tasks.insert(task);
    if (!std::exchange(wait.is_reported, true) && options_.logs_unserved_jobs) {
      notes_.push_back("jobs of the task '" + key.first + "' wait in the queue '" + key.second +
                       (wait.has_frozen_worker ? "', and their workers do not answer"
                        : wait.only_long_lists
                            ? "', and no worker takes them; Tay's SDK cannot decode their "
                              "arguments, which have a list or object of more than 10000 items"
                            : "', and no worker takes them; start one for that task and queue"));
    }
  }
  statistics_.unserved_tasks = reported_tasks.size();
}

void JobProtocol::find_frozen(std::span<JobPeer* const> peers) {
  std::set<std::string> frozen;
  for (const JobPeer* peer : peers) {
    if (is_frozen(*peer) && !peer->has_left() &&
        engine_.attended_ms() - peer->heard_at_ms >= k_report_after_ms) {
      frozen.insert(peer->process);
    }
  }
  // A worker that is paused across a restart has no connection, and nothing else ends its runs.
  for (const auto& [job, owner] : engine_.inherited_runs()) {
    if (owner.is_local && engine_.attended_ms() - started_at_ms_ >= k_report_after_ms) {
      frozen.insert(std::to_string(owner.process_id));
    }
  }
  for (const std::string& process : frozen) {
    if (!frozen_.contains(process)) {
      notes_.push_back("the worker process " + process.substr(0, process.find(':')) +
                       " has not answered for ten seconds; it keeps its running jobs, and gets no "
                       "new ones until it answers");
    }
  }
  frozen_ = std::move(frozen);
  statistics_.frozen_workers = frozen_.size();
}

void JobProtocol::find_waits(std::span<JobPeer* const> peers) {
  if (engine_.elapsed_ms() < find_waits_at_ms_) {
    return;
  }
  find_waits_at_ms_ = engine_.elapsed_ms() + k_waits_interval_ms;
  find_unclaimed(peers);
  find_frozen(peers);
  describe_workers(peers);
  if (draining_) {  // then the server itself is the reason
    unserved_.clear();
    statistics_.unserved_tasks = 0;
  } else {
    find_unserved(peers);
  }
}

Json JobProtocol::count_unserved() const {
  struct Group {
    std::uint64_t jobs = 0;
    std::uint64_t since = k_nil;
    bool has_frozen_worker = false;
  };
  // A task and a queue, as in a Job.
  using Key = std::pair<std::uint32_t, std::uint32_t>;
  const JobTable& table = engine_.jobs();
  std::map<Key, Unserved> waits;
  for (const auto& [names, wait] : unserved_) {
    const auto task = table.text_index(names.first);
    const auto queue = table.text_index(names.second);
    if (task && queue) {
      waits[Key(*task, *queue)] = wait;
    }
  }
  std::map<Key, Group> groups;
  for (std::size_t i = 0; i < table.size() && !waits.empty(); ++i) {
    const Job& job = table.jobs()[i];
    if (job.state != JobState::available) {
      continue;
    }
    const Key key(job.worker, job.queue);
    const auto wait = waits.find(key);
    if (wait != waits.end() && (!wait->second.only_long_lists || engine_.has_long_list(job)) &&
        !is_on_hold(engine_.holds(), job) && !engine_.waits_for_jobs(job) &&
        (groups.size() < k_max_named_tasks || groups.contains(key))) {
      Group& group = groups[key];
      group = {group.jobs + 1, std::min(group.since, table.ready_at(job)),
               wait->second.has_frozen_worker};
    }
  }
  Json out = Json::array();
  for (const auto& [key, group] : groups) {
    out.push(Json::object()
                 .set("task", table.text(key.first))
                 .set("queue", table.text(key.second))
                 .set("jobs", group.jobs)
                 .set("waiting_since", group.since)
                 .set("frozen", group.has_frozen_worker));
  }
  return out;
}

Result<Json> JobProtocol::unclaimed(Request& /*request*/) {
  Json waits = Json::array();
  for (const auto& [key, wait] : unserved_) {
    if (wait.is_reported) {
      waits.push(Json::object()
                     .set("task", key.first)
                     .set("queue", key.second)
                     .set("frozen", wait.has_frozen_worker));
    }
  }
  return Json::object()
      .set("tasks", Json::Array(unclaimed_.begin(), unclaimed_.end()))
      .set("unserved", std::move(waits))
      .set("stops", pending_stops());
}

}  // namespace varve::tay
