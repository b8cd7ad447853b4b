// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests `counts` and `summary`: the state of a queue at a glance.
#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

#include "base/text_coding.hpp"
#include "model/job_diagnostic.hpp"
#include "model/timeline.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/server/job_reports.hpp"

namespace varve::tay {

namespace {

// With an error of 8 KiB each, the groups still fit in one frame.
constexpr std::size_t k_max_summary_groups = 100;

using StateCounts = std::array<std::uint64_t, k_job_states>;

// The jobs of one queue, or the failed jobs of one task.
struct JobGroup {
  StateCounts counts{};
  std::uint64_t total = 0;
  std::uint64_t waiting_since = k_nil;  // only for a queue
  const Job* last_failure = nullptr;    // only for a task
};
using JobGroups = std::unordered_map<std::uint32_t, JobGroup>;

JobGroup& count_job(JobGroup& group, JobState state) {
  ++group.counts[static_cast<std::size_t>(state)];
  ++group.total;
  return group;
}

std::uint64_t last_run_ms(const Job& job) {
  return job.terminal_at != k_nil    ? job.terminal_at
         : job.attempted_at != k_nil ? job.attempted_at
                                     : job.inserted_at;
}

Json waiting_since_json(const JobGroup& group) {
  return group.waiting_since != k_nil ? Json(group.waiting_since) : Json();
}

Json state_counts_json(const StateCounts& counts) {
  Json out = Json::object();
  for (std::size_t i = 0; i < counts.size(); ++i) {
    out.set(std::string(to_text(static_cast<JobState>(i))), counts[i]);
  }
  return out;
}

// `describe(json, name, group)` adds the members that are particular to the kind of group.
template <class Describe>
Json largest_groups(const JobTable& table, const JobGroups& groups, Describe describe) {
  std::vector<std::pair<std::uint64_t, std::uint32_t>> order;
  for (const auto& [key, group] : groups) {
    order.emplace_back(~group.total, key);
  }
  std::ranges::sort(order);
  order.resize(std::min(order.size(), k_max_summary_groups));
  Json out = Json::array();
  for (const auto& [rank, key] : order) {
    const JobGroup& group = groups.at(key);
    Json one = Json::object();
    one.set("name", table.text(key)).set("counts", state_counts_json(group.counts));
    describe(one, std::string(table.text(key)), group);
    out.push(std::move(one));
  }
  return out;
}

}  // namespace

Json summarize_jobs(const JobTable& table, const ErrorLog& errors, const QueuePolicies& policies) {
  JobGroups queues;
  JobGroups failures;
  model::Timeline timeline;
  JobGroup all;
  for (std::size_t i = 0; i < table.size(); ++i) {
    const Job& job = table.jobs()[i];
    const JobState shown = table.shown_state(job);
    JobGroup& queue = count_job(queues[job.queue], shown);
    count_job(all, shown);
    const bool has_failed = !model::diagnostic_text(job.diagnostic).empty();
    // A task that gives up with very many attempts left fails, and is then cancelled.
    const bool gave_up = job.state == JobState::cancelled && has_failed;
    // Without an owner, a scheduled job stays so after it has become due.
    if (job.state == JobState::available || job.state == JobState::scheduled) {
      queue.waiting_since = std::min(queue.waiting_since, table.ready_at(job));
      all.waiting_since = std::min(all.waiting_since, queue.waiting_since);
    } else if (job.state == JobState::completed) {
      timeline.add(last_run_ms(job) / 1000, 0, 1);
    } else if ((job.state == JobState::retryable && has_failed) ||
               job.state == JobState::discarded || gave_up) {
      timeline.add(last_run_ms(job) / 1000,
                   job.state == JobState::retryable ? 1
                   : gave_up                        ? 3
                                                    : 2,
                   1);
      JobGroup& task = count_job(failures[job.worker], job.state);
      if (task.last_failure == nullptr || last_run_ms(job) >= last_run_ms(*task.last_failure)) {
        task.last_failure = &job;
      }
    }
  }
  const auto describe_queue = [&](Json& out, const std::string& name, const JobGroup& queue) {
    out.set("waiting_since", waiting_since_json(queue))
        .set("paused", policies.contains(name) && policies.at(name).paused);
  };
  const auto describe_task = [&](Json& out, const std::string&, const JobGroup& task) {
    const Job* const last = task.last_failure;
    const std::optional<JobError> error = errors.find(last->id, last->inserted_at);
    out.set("id", base::to_hex(last->id))
        .set("at", last_run_ms(*last))
        .set("message",
             error ? error->message : std::string(model::diagnostic_text(last->diagnostic)));
  };
  return Json::object()
      .set("counts", state_counts_json(all.counts))
      .set("waiting_since", waiting_since_json(all))
      .set("queues", largest_groups(table, queues, describe_queue))
      .set("failures", largest_groups(table, failures, describe_task))
      .set("cut", std::max(queues.size(), failures.size()) > k_max_summary_groups)
      .set("timeline", timeline.json());
}

Result<Json> JobProtocol::counts(Request& request) {
  if (request.message.type == "summary") {
    return summarize_jobs(engine_.jobs(), engine_.errors(), engine_.policies())
        .set("stand_in", options_.is_stand_in)
        .set("workers", workers_)
        .set("worker_count", worker_count_)
        .set("unserved", count_unserved());
  }
  return Json::object().set("counts", state_counts_json(engine_.shown_states()));
}

}  // namespace varve::tay
