// SPDX-License-Identifier: MIT OR Apache-2.0
// `job serve`, and the actions of `job` that make a change themselves or ask
// the store's owner to.
#include <algorithm>
#include <cerrno>
#include <limits>
#include <thread>
#include <utility>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "io/range_lock.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/job_list.hpp"
#include "tay/commands/scan.hpp"
#include "tay/commands/write_steps.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/job_client.hpp"
#include "tay/queue/job_protocol.hpp"
#include "tay/queue/torn_tail.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

namespace {

using JobAction = model::JobChange::Action;

// Long enough for an owner that is opening or compacting a large store.
constexpr std::chrono::seconds k_owner_reply_timeout(60);
// How long a lock is awaited whose holder does not listen, such as another `job add`.
constexpr std::chrono::seconds k_lock_wait(2);
constexpr std::chrono::milliseconds k_job_poll_interval(20);
// On the store's directory: a server runs, and so will listen; a server is about to exit.
constexpr std::uint64_t k_serving_signal = 16;
constexpr std::uint64_t k_draining_signal = 18;

// Waits for the store's lock: briefly, or up to `longest` while another process gives `signal`.
class LockWait {
 public:
  LockWait(io::FileSystem& files, const std::string& path, std::uint64_t signal,
           std::chrono::milliseconds longest)
      : root_(files.open_directory(path)), signal_(signal), end_(seen_at_ + longest) {}

  // Sleeps a moment; false if the time is up.
  bool again() {
    const auto now = std::chrono::steady_clock::now();
    if (root_ && now < end_ && io::RangeLocks(**root_).held_elsewhere(signal_, signal_ + 1)) {
      seen_at_ = now;
    }
    std::this_thread::sleep_for(k_job_poll_interval);
    return now < seen_at_ + k_lock_wait;
  }

 private:
  Result<std::unique_ptr<io::Directory>> root_;
  std::uint64_t signal_;
  std::chrono::steady_clock::time_point seen_at_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point end_;
};

bool is_on_one_job(const model::JobChange& change) {
  return change.action != JobAction::retry_matching && change.action != JobAction::unschedule;
}

// The other changes are requests, to the owner or to a protocol of our own.
Result<WriteReport> change_by_requests(
    const model::JobChange& change,
    const std::function<Result<Bytes>(const char* type, Json)>& ask) {
  WriteReport report;
  if (change.action == JobAction::unschedule) {
    VARVE_ASSIGN(const Bytes reply,
                 ask("cancel_schedule", Json::object().set("schedule_id", change.id)));
    if (MapFields(reply).boolean("declared")) {
      report.detail.set("warning",
                        "a connected program declares this schedule, and starts it again when it "
                        "reconnects; remove it from that program too");
    }
    report.detail.set("schedule_id", change.id);
    return report;
  }
  std::uint64_t retried = 0;
  std::string after;
  do {
    auto reply = ask("retry_jobs", page_request(change.filter, after)
                                       .set("error", change.error_text)
                                       .set("dry_run", change.only_count));
    if (!reply && reply.error().reason == reasons::k_unknown_type) {
      reply.error().message =
          "the running server is from an earlier release, which cannot retry by a filter; restart "
          "it";
    }
    if (!reply && retried != 0 && !change.only_count) {
      // Beginning again could retry a job that has failed once more meanwhile.
      reply.error().reason = "partly_retried";
      reply.error().message += "; at least " + std::to_string(retried) + " jobs were retried";
    }
    VARVE_TRY(reply);
    MapFields in(*reply);
    retried += in.integer("retried");
    after = is_given(in, "next") ? in.text("next") : "";
  } while (!after.empty());
  report.dry_run = change.only_count;
  report.detail.set("retried", retried);
  return report;
}

Result<WriteReport> change_by_own_requests(JobEngine& engine, const model::JobChange& change) {
  if (!change.error_text.empty()) {
    VARVE_TRY(engine.errors().load(&engine.jobs()));
  }
  Scheduler scheduler(engine);
  JobProtocol protocol(engine, scheduler, {}, false, {});
  return change_by_requests(change, [&](const char* type, Json fields) -> Result<Bytes> {
    const auto text_of = [](std::string_view frame) {
      return take_frame(frame, frame.size()).value().value();
    };
    JobPeer peer;
    peer.greeted = true;
    std::string request;
    append_frame(request, type, "request", std::move(fields));
    VARVE_TRY(protocol.handle(peer, text_of(request)));
    VARVE_TRY(engine.writer().commit());
    return accepted_reply(text_of(peer.output));
  });
}

Result<Id> job_id_for(const model::JobChange& change, io::Environment& environment) {
  Id id{};
  if (!is_on_one_job(change)) {
    return id;
  }
  if (change.id.empty() && change.action == JobAction::add) {
    while (is_zero(id)) {
      environment.random(id);
    }
    return id;
  }
  if (const auto parsed = parse_id(change.id)) {
    return *parsed;
  }
  return fail(ErrorCode::invalid_argument, "job_id",
              "'" + change.id + "' is not a job id; expected 32 hex digits");
}

JobDefinition definition_for(const model::JobChange& change) {
  // A value that is too large stays too large, so that the encoder refuses it.
  const auto narrow = [](std::uint64_t value) {
    return static_cast<std::uint32_t>(
        std::min<std::uint64_t>(value, std::numeric_limits<std::uint32_t>::max()));
  };
  JobDefinition out;
  out.worker_key = change.worker;
  out.queue_key = change.queue.value_or(out.queue_key);
  out.args_json = change.args_json.value_or(out.args_json);
  out.max_attempts = narrow(change.max_attempts.value_or(out.max_attempts));
  out.timeout_ms = narrow(change.timeout_ms.value_or(out.timeout_ms));
  out.scheduled_at_ms = change.scheduled_at_ms;
  return out;
}

Result<WriteReport> change_through_owner(io::FileSystem& files, const std::string& path,
                                         const model::JobChange& change, const Id& id) {
  if (!is_on_one_job(change)) {
    return change_by_requests(change, [&](const char* type, Json members) {
      return ask_owner(files, path, type, std::move(members), k_owner_reply_timeout);
    });
  }
  const bool adds = change.action == JobAction::add;
  JobDefinition definition = definition_for(change);
  Json fields = Json::object().set("job_id", base::to_hex(id)).set("full", true);
  if (change.is_time_relative && !change.id.empty()) {
    if (const auto first = ask_owner(files, path, "status", fields, k_owner_reply_timeout)) {
      MapFields job(MapFields(*first).map("job"));
      if (is_given(job, "scheduled_at")) {
        definition.scheduled_at_ms = job.time("scheduled_at");
      }
    } else if (first.error().reason != reasons::k_unknown_job) {
      return std::unexpected(first.error());
    }
  }
  if (adds) {
    fields = job_request_json(definition, id).set("full", true);
  }
  const char* const type = adds                                ? "enqueue"
                           : change.action == JobAction::retry ? "retry"
                                                               : "cancel";
  auto reply = ask_owner(files, path, type, std::move(fields), k_owner_reply_timeout);
  if (!reply && reply.error().reason == reasons::k_unknown_outcome) {
    reply.error().message += ", " + base::to_hex(id);
  }
  VARVE_TRY(reply);
  MapFields in(*reply);
  MapFields job(in.map("job"));
  WriteReport report;
  if (!adds || !in.boolean("existed")) {
    report.actions.push_back({"", "append a record through the store's owner", 0, 0});
  }
  report.detail.set("job_id", base::to_hex(id))
      .set("state", job.text("state"))
      .set("revision", job.integer("revision"));
  return report;
}

Result<WriteReport> change_as_owner(io::FileSystem& files, const std::string& path,
                                    const model::JobChange& change, const Id& id,
                                    const LogWriterOptions& options) {
  const bool adds = change.action == JobAction::add;
  LogWriterOptions opening = options;
  opening.budgets = without_retained(options.budgets);
  auto candidate = recovered(files, path, opening, Replayed::jobs);
  VARVE_TRY(candidate);
  if (adds && change.id.empty() && candidate->jobs.find(id) != nullptr) {
    return fail(ErrorCode::invalid_argument, "conflict", "the random job id is taken; try again");
  }
  VARVE_ASSIGN(JobEngine engine, activated_engine(*candidate, options));
  if (!is_on_one_job(change)) {
    return change_by_own_requests(engine, change);
  }
  JobEngine::Insertion job;
  if (adds) {
    JobDefinition wanted = definition_for(change);
    if (const auto kept = engine.scheduled_at_ms(id); kept && change.is_time_relative) {
      wanted.scheduled_at_ms = kept;
    }
    VARVE_ASSIGN(const Bytes definition, encode_job_definition(wanted));
    VARVE_ASSIGN(job, engine.insert(engine.prepare(id, definition)));
  } else {
    VARVE_ASSIGN(job.job, engine.require(id));
    VARVE_TRY(change.action == JobAction::retry ? engine.retry(job.job) : engine.cancel(job.job));
  }
  LogWriter& writer = engine.writer();
  const std::uint64_t length = writer.waiting_bytes();
  VARVE_TRY(writer.commit());
  WriteReport report;
  if (!job.existed) {
    report.actions.push_back({candidate->facts.segments_prefix + segment_name(writer.segment_id()),
                              "append a record", writer.segment_bytes() - length, length});
  }
  report.detail.set("job_id", base::to_hex(id))
      .set("state", to_text(engine.job(job.job).state))
      .set("revision", engine.job(job.job).revision);
  return report;
}

model::JobServerStatus server_status(const JobStoreStatistics& now, bool stopping) {
  const ListenerStatistics& socket = now.listener;
  model::JobServerStatus out;
  out.heartbeat = socket.rounds;
  out.stopping = stopping;
  out.problem = stopping ? "stopping" : socket.stalled ? "jobs cannot start or end" : "";
  const auto add = [&out](const std::string& name, std::string help, auto value) {
    out.metrics.push_back({"varve_jobs_" + name, std::move(help), static_cast<double>(value)});
  };
  for (std::size_t i = 0; i < k_job_states; ++i) {
    const std::string state(to_text(static_cast<JobState>(i)));
    add(state, "Jobs that are " + state + '.', now.states[i]);
  }
  add("longest_wait_seconds", "How long the oldest available job has waited.",
      static_cast<double>(now.longest_wait_ms) / 1000);
  add("connections", "Open connections.", socket.connections);
  add("workers", "Connected workers.", socket.workers);
  add("slots", "Jobs that the connected workers can run at once.", socket.slots);
  add("overdue_runs", "Unreported runs that timed out or were cancelled.", socket.overdue_runs);
  add("runs_started_total", "Runs sent to workers.", socket.runs_started);
  add("runs_failed_total", "Runs that failed, timed out or lost their worker.", socket.runs_failed);
  add("log_bytes", "The size of the log.", now.log_bytes);
  add("compacting", "1 during a compaction.", now.compacting);
  add("compactions_total", "Compactions that succeeded.", now.compactions);
  add("failed_compactions_total", "Compactions that failed.", now.failed_compactions);
  add("healthy", "1 while /healthz answers 200.", out.problem.empty());
  return out;
}

// Runs until a stop was requested and the running jobs have ended, or their time is up.
Result<void> supervise_jobs(JobStore& jobs, const model::JobService& service,
                            const io::RangeLocks& signals) {
  std::optional<std::chrono::steady_clock::time_point> stop_at;
  for (;; std::this_thread::sleep_for(k_job_poll_interval)) {
    if (auto failure = jobs.listener_error()) {
      return std::unexpected(*std::move(failure));
    }
    const bool stopping = service.stop();
    const auto statistics = jobs.statistics();
    if (statistics) {  // else the listener is about to say why
      service.tick(server_status(*statistics, stopping));
    }
    if (!stopping) {
      continue;
    }
    VARVE_ASSIGN(const std::uint64_t open, jobs.drain({}));
    if (open == 0) {
      if (statistics && statistics->listener.overdue_runs != 0) {
        service.log(
            "a run that timed out or was cancelled may still occupy its worker, and the next "
            "server will not know of it; restart the workers if it hangs");
      }
      return {};
    }
    const auto now = std::chrono::steady_clock::now();
    const std::string runs = std::to_string(open) + (open == 1 ? " running job" : " running jobs");
    if (now >= stop_at.value_or(now + service.drain)) {
      service.log("stopped without waiting longer for " + runs + ", which will run again");
      return {};
    }
    if (!stop_at) {
      stop_at = now + service.drain;
      signals.hold(k_draining_signal);
      service.log("waiting for " + runs + "; a second signal stops the server at once");
    }
  }
}

}  // namespace

Result<WriteReport> change_job(io::FileSystem& files, const std::string& path,
                               const model::JobChange& change, const WriteRequest& request) {
  if (request.options.contains("retention")) {
    return fail(ErrorCode::invalid_argument, "usage", "--retention applies only to job serve");
  }
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const Id id, job_id_for(change, *options.environment));
  if (change.action == JobAction::add) {
    VARVE_TRY(encode_job_definition(definition_for(change)));  // before the store is opened
  }
  LockWait wait(files, path, k_serving_signal, k_owner_reply_timeout);
  for (;;) {
    auto direct = change_as_owner(files, path, change, id, options);
    // A user who may not write to the store may still be admitted to its socket.
    const bool denied =
        !direct && direct.error().path.ends_with(k_lock_name) &&
        (direct.error().system_errno == EACCES || direct.error().system_errno == EROFS);
    if (direct || (!denied && direct.error().reason != reasons::k_store_busy)) {
      return direct;
    }
    auto asked = change_through_owner(files, path, change, id);
    if (asked || asked.error().reason != reasons::k_no_listener) {
      return asked;
    }
    if (!wait.again()) {
      direct.error().message += denied ? ""
                                       : " and does not listen; call listen() in that process, or "
                                         "run `varve job serve` instead";
      return direct;
    }
  }
}

Result<void> serve_jobs(io::FileSystem& files, const std::string& path,
                        const model::JobService& service, const WriteRequest& request) {
  VARVE_ASSIGN(const LogWriterOptions writing, requested_options(request));
  JobStoreOptions options;
  options.budgets = writing.budgets;
  options.threads = writing.threads;
  options.environment = request.environment;
  options.crash_counts_as_attempt = service.crash_counts_as_attempt;
  options.salvage_torn_tail = service.salvage_torn_tail;
  VARVE_ASSIGN(options.retention, requested_retention(request.options));
  const auto root = files.open_directory(path);  // opening the store reports a failure
  const io::RangeLocks signals = root ? io::RangeLocks(**root) : io::RangeLocks();
  signals.hold(k_serving_signal);
  // A `job add` may hold the lock for a moment, and the previous server until its jobs have ended.
  LockWait wait(files, path, k_draining_signal, std::chrono::days(1));
  auto store = JobStore::open(files, path, options);
  while (!store && store.error().reason == reasons::k_store_busy && !service.stop() &&
         wait.again()) {
    store = JobStore::open(files, path, options);
  }
  store = with_torn_tail_remedy(std::move(store), "leave out --no-salvage");
  VARVE_TRY(store);
  JobStore& jobs = **store;
  if (!jobs.original_path().empty()) {
    service.log(
        "the log ended in an incomplete record; the store is now a copy without it, and "
        "the original is " +
        jobs.original_path());
  }
  VARVE_TRY(service.opened());
  ListenOptions socket;
  socket.socket_path = service.socket_path;
  socket.socket_mode = service.socket_mode;
  socket.log = service.log;
  socket.legacy_defaults = service.legacy_defaults;
  socket.fair_queues = service.fair_queues;
  socket.isolate_crashes = service.isolate_crashes;
  socket.cancel_replaced_schedules = service.cancel_replaced_schedules;
  VARVE_ASSIGN(const std::string socket_path, jobs.listen(socket));
  service.listening(socket_path);
  return supervise_jobs(jobs, service, signals);
}

}  // namespace varve::tay
