// SPDX-License-Identifier: MIT OR Apache-2.0
// `job serve`: taking the store over, reporting on it, and stopping.
#include <utility>

#include "base/reasons.hpp"
#include "io/join.hpp"
#include "model/repair_advice.hpp"
#include "tay/admin/job_lock_wait.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/queue/server/store_presence.hpp"
#include "tay/queue/torn_tail.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

namespace {

using ServerRank = model::JobService::Rank;

constexpr std::uint64_t k_first_rank_signal = 20;
constexpr std::chrono::milliseconds k_standby_interval(100);
constexpr std::chrono::days k_created_retention(7);

// Shows a server and its rank to other processes, on the directory that has the store's path now.
class ServerSignals {
 public:
  ServerSignals(io::FileSystem& files, const std::string& path, ServerRank rank)
      : files_(&files), path_(path), root_(files.open_directory(path)), rank_(rank) {
    if (root_) {  // opening the store reports a failure
      locks_ = io::RangeLocks(**root_);
    }
    locks_.hold(k_serving_signal);
    locks_.hold(signal_of(rank));
  }

  void announce_exit() const { locks_.hold(k_draining_signal); }
  // Whether a temporary server is to leave, for one of a later rank or because its store is gone.
  bool must_yield() const {
    if (rank_ == ServerRank::permanent || !root_) {
      return false;
    }
    const auto own = (*root_)->identity();
    const auto named = files_->identity_of(io::join(path_, "."));
    return !own || !named || !own->same_object(*named) ||
           locks_.held_elsewhere(signal_of(rank_) + 1, signal_of(ServerRank::permanent) + 1);
  }

 private:
  static std::uint64_t signal_of(ServerRank rank) {
    return k_first_rank_signal + 2 * static_cast<std::uint64_t>(rank);
  }

  io::FileSystem* files_;
  std::string path_;
  Result<std::unique_ptr<io::Directory>> root_;
  ServerRank rank_;
  io::RangeLocks locks_;
};

Result<std::unique_ptr<JobStore>> open_or_create_v2(io::FileSystem& files, const std::string& path,
                                                    const model::JobService& service,
                                                    JobStoreOptions options) {
  options.format_version = 2;
  const bool is_new = !files.identity_of(io::join(path, std::string(k_current_name))) &&
                      !files.identity_of(io::join(path, std::string(k_store_name)));
  if (is_new) {
    options.retention = options.retention.value_or(k_created_retention);
  }
  auto store = JobStore::open_or_create(files, path, options);
  // The program that starts a temporary server reports this in its own log.
  if (store && is_new && service.rank == ServerRank::permanent) {
    service.log(path + ": created a new, empty queue");
  }
  return store;
}

// Null if a temporary server is not needed after all.
Result<std::unique_ptr<JobStore>> take_store_over(io::FileSystem& files, const std::string& path,
                                                  const model::JobService& service,
                                                  const JobStoreOptions& options, bool creates,
                                                  ServerSignals& signals) {
  // A `job add` may hold the lock for a moment, and the previous server until its jobs have ended.
  LockWait wait(files, path, k_draining_signal, std::chrono::days(1));
  // The signals are renewed, because the other owner may have replaced the directory by a salvage.
  for (;; signals = ServerSignals(files, path, service.rank)) {
    if (service.rank == ServerRank::permanent) {
      auto store = creates ? open_or_create_v2(files, path, service, options)
                           : JobStore::open(files, path, options);
      if (store || store.error().reason != reasons::k_store_busy || service.stop() ||
          !wait.again()) {
        return store;
      }
      continue;
    }
    if (!signals.must_yield()) {
      signals.announce_exit();  // so that a permanent server waits for this one
      auto store = open_or_create_v2(files, path, service, options);
      if (store || store.error().code != ErrorCode::locked) {
        return store;
      }
    }
    if (service.rank == ServerRank::for_producer || service.stop()) {
      return nullptr;
    }
    std::this_thread::sleep_for(k_standby_interval);
  }
}

model::JobServerStatus server_status(const JobStoreStatistics& now, bool stopping,
                                     const StorePresence& presence) {
  const ListenerStatistics& socket = now.listener;
  model::JobServerStatus out;
  out.heartbeat = socket.rounds;
  out.stopping = stopping;
  out.problem = stopping ? "stopping" : socket.stalled ? "jobs cannot start or end" : "";
  if (const auto present = presence.check(); !present) {
    out.problem = present.error().message;
  }
  const auto add = [&out](const std::string& name, std::string help, auto value) {
    out.metrics.push_back({"varve_jobs_" + name, std::move(help), static_cast<double>(value)});
  };
  for (std::size_t i = 0; i < k_job_states; ++i) {
    const std::string state(to_text(static_cast<JobState>(i)));
    add(state, "Jobs that are " + state + '.', now.states[i]);
  }
  add("longest_wait_seconds",
      "How long the oldest available job has waited, paused queues excepted.",
      static_cast<double>(now.longest_wait_ms) / 1000);
  add("connections", "Open connections.", socket.connections);
  add("workers", "Connected workers.", socket.workers);
  add("slots", "Jobs that the connected workers can run at once.", socket.slots);
  add("overdue_runs", "Unreported runs that are past their timeouts or were cancelled.",
      socket.overdue_runs);
  add("unserved_tasks", "Tasks whose due jobs no responsive worker has accepted for ten seconds.",
      socket.unserved_tasks);
  add("frozen_workers", "Worker processes that have not answered for ten seconds.",
      socket.frozen_workers);
  add("runs_started_total", "Runs sent to workers.", socket.runs_started);
  add("runs_failed_total", "Runs that failed, timed out or lost their worker.", socket.runs_failed);
  add("refused_total", "Jobs that producers sent and that were not stored.", socket.jobs_refused);
  add("log_bytes", "The size of the log.", now.log_bytes);
  add("compacting", "1 during a compaction.", now.compacting);
  add("compactions_total", "Compactions that succeeded.", now.compactions);
  add("failed_compactions_total", "Compactions that failed.", now.failed_compactions);
  add("healthy", "1 while /healthz answers 200.", out.problem.empty());
  return out;
}

// Runs until a stop was requested and the running jobs have ended, or their time is up.
Result<void> supervise_jobs(JobStore& jobs, const model::JobService& service,
                            const ServerSignals& signals, const StorePresence& presence) {
  std::optional<std::chrono::steady_clock::time_point> stop_at;
  for (;; std::this_thread::sleep_for(k_job_poll_interval)) {
    if (auto failure = jobs.listener_error()) {
      return std::unexpected(*std::move(failure));
    }
    const bool stopping = stop_at || service.stop() || signals.must_yield();
    const auto statistics = jobs.statistics();
    if (statistics) {  // else the listener is about to say why
      service.tick(server_status(*statistics, stopping, presence));
    }
    if (!stopping) {
      continue;
    }
    VARVE_ASSIGN(const std::uint64_t open, jobs.drain({}));
    if (service.rank == ServerRank::for_producer) {
      return {};  // it has started no run, so any that it has is under a lease
    }
    if (open == 0) {
      if (statistics && statistics->listener.overdue_runs != 0) {
        service.log(
            "a run that timed out or was cancelled may still occupy its worker; restart the "
            "workers if it hangs");
      }
      return {};
    }
    const auto now = std::chrono::steady_clock::now();
    const std::string runs = std::to_string(open) + (open == 1 ? " running job" : " running jobs");
    if (now >= stop_at.value_or(now + service.drain)) {
      service.log(
          "stopped without waiting longer for " + runs +
          ", which will run again unless a worker with a lease takes them to the next server");
      return {};
    }
    if (!stop_at) {
      stop_at = now + service.drain;
      signals.announce_exit();
      service.log("waiting for " + runs +
                  (service.rank == ServerRank::permanent
                       ? "; a second signal stops the server at once"
                       : ""));
    }
  }
}

}  // namespace

Result<void> serve_jobs(io::FileSystem& files, const std::string& path,
                        const model::JobService& service, const WriteRequest& request) {
  VARVE_ASSIGN(const LogWriterOptions writing, requested_options(request));
  JobStoreOptions options;
  options.budgets = writing.budgets;
  options.insertion = k_served_limits;
  options.threads = writing.threads;
  options.environment = request.environment;
  options.crash_counts_as_attempt = service.crash_counts_as_attempt;
  options.salvage_torn_tail = service.salvage_torn_tail;
  VARVE_ASSIGN(options.retention, requested_retention(request.options));
  const bool creates = request.options.contains("create");
  ServerSignals waiting(files, path, service.rank);
  VARVE_ASSIGN(const auto store, with_torn_tail_remedy(take_store_over(files, path, service,
                                                                       options, creates, waiting),
                                                       "leave out --no-salvage"));
  if (!store) {
    return {};
  }
  JobStore& jobs = *store;
  const ServerSignals signals(files, path, service.rank);  // opening may have made a new directory
  VARVE_ASSIGN(const StorePresence presence, StorePresence::watch(files, path));
  if (service.rank != ServerRank::permanent) {
    signals.announce_exit();
  }
  if (!jobs.original_path().empty()) {
    service.log(
        "the log ended in an incomplete record; the store is now a copy without it, and "
        "the original is " +
        jobs.original_path());
    service.log(
        "a crash loses no acknowledged job that way; if anything else cut the file, jobs may be "
        "missing or run again, so stop this server and run `" +
        model::repair_command(path) + "` with --backups DIR");
  }
  VARVE_TRY(service.opened());
  ListenOptions socket;
  socket.socket_path = service.socket_path;
  socket.socket_mode = service.socket_mode;
  socket.log = [&service](std::string_view sentence) {
    // An application that starts its own server does not run that engine.
    if (service.rank == ServerRank::permanent || !sentence.starts_with("the original engine")) {
      service.log(sentence);
    }
  };
  socket.schedule_timeout_ms = service.schedule_timeout_ms;
  socket.starts_jobs = service.rank != ServerRank::for_producer;
  socket.logs_unserved_jobs = service.rank == ServerRank::permanent;  // else its worker does
  socket.cancel_replaced_schedules = service.cancel_replaced_schedules;
  VARVE_ASSIGN(const std::string socket_path, jobs.listen(socket));
  service.listening(socket_path);
  return supervise_jobs(jobs, service, signals, presence);
}

}  // namespace varve::tay
