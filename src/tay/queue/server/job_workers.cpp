// SPDX-License-Identifier: MIT OR Apache-2.0
// Describing the connected workers for `summary`. The connections of one process are one worker.
#include <algorithm>
#include <utility>

#include "base/text_coding.hpp"
#include "model/job_story.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_max_described_workers = 100;
// For the tasks, and for the queues, of one worker.
constexpr std::size_t k_max_described_names = 20;
constexpr std::size_t k_max_described_name_bytes = 255;
constexpr std::size_t k_max_described_runs = 100;  // of all workers together

using NameSet = std::set<std::string, std::less<>>;

// The first few names of several sets.
class FirstNames {
 public:
  void add(const NameSet& names) {
    for (const std::string& name : names) {
      if (names_.size() == k_max_described_names && !names_.contains(name)) {
        is_cut_ = true;
        return;
      }
      names_.insert(cut_text(name, k_max_described_name_bytes));
    }
  }
  Json json() const { return Json::Array(names_.begin(), names_.end()); }
  bool is_cut() const { return is_cut_; }

 private:
  NameSet names_;
  bool is_cut_ = false;
};

struct WorkerProcess {
  const JobPeer* first = nullptr;
  std::uint64_t slots = 0;
  std::uint64_t running = 0;
  FirstNames tasks = {};
  FirstNames queues = {};
  bool takes_any_task = false;
  bool is_frozen = false;
  Json::Array runs = {};

  void add(const JobPeer& peer, bool is_peer_frozen) {
    running += peer.runs.size() - peer.silent_runs;
    is_frozen = is_frozen || (is_peer_frozen && !peer.has_left());
    if (peer.takes_jobs()) {
      slots += peer.capacity;
      tasks.add(peer.demand.tasks);
      queues.add(peer.demand.queues);
      takes_any_task = takes_any_task || peer.demand.all_tasks || peer.wants_offers;
    }
  }

  Json json() const {
    return Json::object()
        .set("runtime", first->runtime)
        .set("host", first->host)
        .set("process", first->process.substr(0, first->process.find(':')))
        .set("slots", slots)
        .set("running", running)
        .set("runs", runs)
        .set("frozen", is_frozen)
        .set("any_task", takes_any_task)
        .set("tasks", tasks.json())
        .set("more_tasks", tasks.is_cut())
        .set("queues", queues.json())
        .set("more_queues", queues.is_cut());
  }
};

struct WorkerRun {
  bool is_current = false;
  std::uint64_t started_at_ms = 0;
  std::size_t worker = 0;
  const Job* job = nullptr;
};

// Operators look for the functions that hang, so those that have outlasted their run come first,
// and then the oldest.
void describe_runs(std::vector<WorkerRun> runs, const JobTable& table,
                   std::vector<WorkerProcess>& workers) {
  std::ranges::sort(
      runs, {}, [](const WorkerRun& run) { return std::pair(run.is_current, run.started_at_ms); });
  runs.resize(std::min(runs.size(), k_max_described_runs));
  for (const WorkerRun& run : runs) {
    Json json = Json::object();
    json.set("id", base::to_hex(run.job->id))
        .set("task", cut_text(table.text(run.job->worker), k_max_described_name_bytes))
        .set("started_at", run.started_at_ms);
    if (!run.is_current) {
      json.set("problem", model::continuing_function_text(to_text(run.job->state)));
    }
    workers[run.worker].runs.push_back(std::move(json));
  }
}

}  // namespace

void JobProtocol::describe_workers(std::span<JobPeer* const> peers) {
  std::vector<WorkerProcess> workers;
  std::vector<WorkerRun> runs;
  std::map<std::string_view, std::size_t> by_process;
  for (const JobPeer* peer : peers) {
    if (peer->capacity == 0) {
      continue;
    }
    const std::size_t at =
        peer->process.empty() ? workers.size()
                              : by_process.try_emplace(peer->process, workers.size()).first->second;
    if (at == workers.size()) {
      workers.push_back({peer});
    }
    if (at >= k_max_described_workers) {
      continue;
    }
    workers[at].add(*peer, is_frozen(*peer));
    for (const auto& [execution, run] : peer->runs) {
      const Job* const job = engine_.jobs().find(run.job);
      if (const auto facts = runs_.find(run.job); job != nullptr && facts != runs_.end()) {
        runs.push_back({running(run).has_value(), facts->second.attempt.started_at_ms, at, job});
      }
    }
  }
  describe_runs(std::move(runs), engine_.jobs(), workers);
  worker_count_ = workers.size();
  workers_.clear();
  for (std::size_t at = 0; at < workers.size() && at < k_max_described_workers; ++at) {
    workers_.push_back(workers[at].json());
  }
}

}  // namespace varve::tay
