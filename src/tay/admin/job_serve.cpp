// SPDX-License-Identifier: MIT OR Apache-2.0
// `job serve`: taking the store over, reporting on it, and stopping.
#include <utility>

#include "base/reasons.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "model/repair_advice.hpp"
#include "tay/admin/job_lock_wait.hpp"
#include "tay/admin/stand_in.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/queue/server/store_presence.hpp"
#include "tay/queue/torn_tail.hpp"
#include "tay/read/refusal.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

namespace {

constexpr std::chrono::milliseconds k_standby_interval(100);
constexpr std::chrono::days k_created_retention(7);
constexpr std::chrono::seconds k_default_drain(30);
// Longer than any owner is awaited that has not announced its exit.
constexpr std::chrono::seconds k_unreported_wait = k_lock_wait + std::chrono::seconds(1);
// How often a server reports its status and checks whether it must yield. One that starts no jobs
// checks more often, because jobs wait until it has gone.
constexpr std::chrono::milliseconds k_status_interval(1000);
constexpr std::chrono::milliseconds k_yield_interval(50);

bool starts_jobs(ServerRank rank) { return rank >= ServerRank::for_worker; }

Result<std::unique_ptr<JobStore>> open_or_create_v2(io::FileSystem& files, const std::string& path,
                                                    const model::JobService& service,
                                                    JobStoreOptions options) {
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

// Unlike opening the store, this does not wait for a stand-in.
Result<void> check_not_busy(io::FileSystem& files, const std::string& path) {
  const auto owner = Ownership::take(files, path);
  if (!owner && owner.error().kind == RefusalKind::ownership_busy) {
    return std::unexpected(to_error(owner.error()));
  }
  return {};
}

Result<std::unique_ptr<JobStore>> open_as_permanent(io::FileSystem& files, const std::string& path,
                                                    const model::JobService& service,
                                                    const JobStoreOptions& options, bool creates,
                                                    ServerSignals& signals) {
  const auto open = [&]() -> Result<std::unique_ptr<JobStore>> {
    VARVE_TRY(check_not_busy(files, path));
    return creates ? open_or_create_v2(files, path, service, options)
                   : JobStore::open(files, path, options);
  };
  // A `job add` may hold the lock for a moment, and the previous server until its jobs have ended.
  LockWait wait(files, path, k_draining_signal, std::chrono::days(1));
  const auto report_at = std::chrono::steady_clock::now() + k_unreported_wait;
  // The signals are renewed, because the other owner may have replaced the directory by a salvage.
  for (bool is_reported = false;; signals = ServerSignals(files, path, service.rank)) {
    auto store = open();
    if (store || store.error().reason != reasons::k_store_busy || service.stop({}) ||
        !wait.again()) {
      return store;
    }
    if (std::chrono::steady_clock::now() >= report_at && !std::exchange(is_reported, true)) {
      service.log(std::string("this server waits until ") +
                  (signals.sees_stand_in()
                       ? "a stand-in (`varve job serve --temporary stand-in`) has left the store"
                       : "the previous server has finished its running jobs") +
                  "; if that process is paused, resume or kill it");
    }
  }
}

// Null if a temporary server is not needed after all.
Result<std::unique_ptr<JobStore>> take_store_over(io::FileSystem& files, const std::string& path,
                                                  const model::JobService& service,
                                                  const JobStoreOptions& options, bool creates,
                                                  ServerSignals& signals) {
  if (service.rank == ServerRank::stand_in) {
    return open_as_stand_in(files, path, service, options, signals);
  }
  if (service.rank == ServerRank::permanent) {
    return open_as_permanent(files, path, service, options, creates, signals);
  }
  for (;; signals = ServerSignals(files, path, service.rank)) {
    if (!signals.must_yield()) {
      signals.announce_exit();  // so that a permanent server waits for this one
      auto store = open_or_create_v2(files, path, service, options);
      if (store || store.error().code != ErrorCode::locked) {
        return store;
      }
    }
    if (service.rank == ServerRank::for_producer || service.stop(k_standby_interval)) {
      return nullptr;
    }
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

// Returns false instead if the server is to stop.
bool pause_between_reports(const model::JobService& service, const ServerSignals& signals) {
  return !service.stop(starts_jobs(service.rank) ? k_status_interval : k_yield_interval) &&
         !signals.must_yield();
}

// Reports the status, and returns it.
Result<ListenerStatistics> report_status(const JobStore& jobs, const model::JobService& service,
                                         const StorePresence& presence, bool stopping) {
  for (;; std::this_thread::sleep_for(k_job_poll_interval)) {
    if (auto failure = jobs.listener_error()) {
      return std::unexpected(*std::move(failure));
    }
    if (const auto statistics = jobs.statistics()) {  // else the listener is about to say why
      service.tick(server_status(*statistics, stopping, presence));
      return statistics->listener;
    }
  }
}

// Runs until a stop was requested and the running jobs have ended, or their time is up.
// `has_left_note`: this server has written the note that lets a stand-in start.
Result<void> supervise_jobs(JobStore& jobs, const model::JobService& service,
                            const ServerSignals& signals, const StorePresence& presence,
                            bool has_left_note) {
  do {
    VARVE_TRY(report_status(jobs, service, presence, false));
  } while (pause_between_reports(service, signals));
  VARVE_TRY(report_status(jobs, service, presence, true));
  VARVE_TRY(jobs.drain({}));
  if (!starts_jobs(service.rank)) {
    return {};  // any run that it has is under a lease
  }
  const auto stop_at = std::chrono::steady_clock::now() + service.drain.value_or(k_default_drain);
  for (bool is_announced = false;; std::this_thread::sleep_for(k_job_poll_interval)) {
    VARVE_ASSIGN(const ListenerStatistics now, report_status(jobs, service, presence, true));
    const bool relies_on_stand_in = !service.drain && has_left_note && signals.has_server_note();
    const std::uint64_t handed_over = signals.is_outranked() ? now.leased_runs
                                      : relies_on_stand_in   ? now.runs_with_stand_in
                                                             : 0;
    const std::uint64_t awaited = now.open_runs - handed_over;
    if (awaited == 0) {
      if (now.open_runs != 0) {
        service.log("the workers keep " + model::count_of(now.open_runs, "running job") +
                    " for the next server");
      }
      if (now.overdue_runs != 0) {
        service.log(
            "a run that timed out or was cancelled may still occupy its worker; restart the "
            "workers if it hangs");
      }
      return {};
    }
    const std::string runs = model::count_of(awaited, "running job");
    if (std::chrono::steady_clock::now() >= stop_at) {
      service.log(
          "stopped without waiting longer for " + runs +
          ", which will run again unless a worker with a lease takes them to the next server");
      return {};
    }
    if (!std::exchange(is_announced, true)) {
      signals.announce_exit();
      service.log("waiting for " + runs +
                  (service.rank == ServerRank::permanent
                       ? "; a second signal stops the server at once"
                       : ""));
    }
  }
}

// `socket_group` is from the note of a permanent server.
Result<void> run_server(io::FileSystem& files, const std::string& path,
                        const model::JobService& service, const WriteRequest& request,
                        std::optional<std::uint32_t> socket_group) {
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
  const char* const remedy = service.rank == ServerRank::stand_in ? "start the permanent server"
                                                                  : "leave out --no-salvage";
  VARVE_ASSIGN(const auto store,
               with_torn_tail_remedy(
                   take_store_over(files, path, service, options, creates, waiting), remedy));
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
  socket.socket_group = socket_group;
  socket.log = [&service](std::string_view sentence) {
    // An application that starts its own server does not run that engine.
    if (service.rank == ServerRank::permanent || !sentence.starts_with("the original engine")) {
      service.log(sentence);
    }
  };
  socket.schedule_timeout_ms = service.schedule_timeout_ms;
  socket.starts_jobs = starts_jobs(service.rank);
  socket.is_stand_in = service.rank == ServerRank::stand_in;
  socket.logs_unserved_jobs = service.rank == ServerRank::permanent;  // else its worker does
  socket.cancel_replaced_schedules = service.cancel_replaced_schedules;
  VARVE_ASSIGN(const std::string socket_path, jobs.listen(socket));
  bool has_left_note = false;
  if (service.rank == ServerRank::permanent) {
    const auto noted = leave_server_note(files, path, service, request.options, socket_path);
    has_left_note = noted.has_value();
    if (!noted) {
      service.log("no stand-in can start while this server is away: " + noted.error().text());
    }
  }
  service.listening(socket_path);
  return supervise_jobs(jobs, service, signals, presence, has_left_note);
}

}  // namespace

Result<void> serve_jobs(io::FileSystem& files, const std::string& path,
                        const model::JobService& service, const WriteRequest& request) {
  if (service.rank == ServerRank::permanent) {
    return run_server(files, path, service, request, std::nullopt);
  }
  // The permanent server may yet change its note.
  while (service.rank == ServerRank::for_worker &&
         ServerSignals(files, path, service.rank).is_outranked()) {
    if (service.stop(k_standby_interval)) {
      return {};
    }
  }
  const auto note = note_for_temporary_server(files, path);
  if (!note) {
    return service.rank == ServerRank::stand_in
               ? std::unexpected(note.error())
               : run_server(files, path, service, request, std::nullopt);
  }
  model::JobService noted_service = service;
  noted_service.socket_mode = note->socket_group ? 0660 : 0600;
  noted_service.crash_counts_as_attempt = note->crash_counts_as_attempt;
  noted_service.schedule_timeout_ms = note->schedule_timeout_ms;
  WriteRequest noted_request = request;
  if (service.rank == ServerRank::stand_in) {
    noted_request.options.clear();  // it applies no retention
  }
  for (const auto& [name, value] : note->options) {
    noted_request.options[name] = value;
  }
  return run_server(files, path, noted_service, noted_request, note->socket_group);
}

}  // namespace varve::tay
