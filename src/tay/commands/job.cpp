// SPDX-License-Identifier: MIT OR Apache-2.0
// `job serve`, and `job add`, `job retry` and `job cancel`, which make one change themselves or ask
// the store's owner to.
#include <algorithm>
#include <cerrno>
#include <limits>
#include <thread>
#include <utility>

#include "base/text_coding.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/scan.hpp"
#include "tay/commands/write_steps.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/job_client.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

namespace {

using JobAction = model::JobChange::Action;

// Long enough for an owner that is opening or compacting a large store.
constexpr std::chrono::seconds k_owner_reply_timeout(60);
// How long a lock is awaited whose holder does not listen, such as another `job add`.
constexpr std::chrono::seconds k_lock_wait(2);
constexpr std::chrono::milliseconds k_job_poll_interval(20);

Result<Id> job_id_for(const model::JobChange& change, io::Environment& environment) {
  Id id{};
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
  const bool adds = change.action == JobAction::add;
  JobDefinition definition = definition_for(change);
  Json fields = Json::object().set("job_id", base::to_hex(id)).set("full", true);
  if (change.is_time_relative && !change.id.empty()) {
    if (const auto first = ask_owner(files, path, "status", fields, k_owner_reply_timeout)) {
      MapFields job(MapFields(*first).map("job"));
      if (is_given(job, "scheduled_at")) {
        definition.scheduled_at_ms = job.time("scheduled_at");
      }
    } else if (first.error().reason != "unknown_job") {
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
  if (!reply && reply.error().reason == "unknown_outcome") {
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
  // Adding a given id again compares the definitions.
  const bool compares = adds && !change.id.empty();
  LogWriterOptions opening = options;
  opening.budgets = without_retained(options.budgets);
  auto candidate =
      recovered(files, path, opening, compares ? Replayed::jobs_and_values : Replayed::jobs);
  VARVE_TRY(candidate);
  if (adds && !compares && candidate->jobs.find(id) != nullptr) {
    return fail(ErrorCode::invalid_argument, "conflict", "the random job id is taken; try again");
  }
  VARVE_ASSIGN(JobEngine engine, activated_engine(*candidate, options));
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
  const auto deadline = std::chrono::steady_clock::now() + k_lock_wait;
  for (;;) {
    auto direct = change_as_owner(files, path, change, id, options);
    // A user who may not write to the store may still be admitted to its socket.
    const bool denied =
        !direct && direct.error().path.ends_with(k_lock_name) &&
        (direct.error().system_errno == EACCES || direct.error().system_errno == EROFS);
    if (direct || (!denied && direct.error().reason != "store_busy")) {
      return direct;
    }
    auto asked = change_through_owner(files, path, change, id);
    if (asked || asked.error().reason != "no_listener") {
      return asked;
    }
    if (denied) {
      return direct;
    }
    if (std::chrono::steady_clock::now() >= deadline) {
      direct.error().message +=
          " and does not listen; call listen() in that process, or run `varve job serve` instead";
      return direct;
    }
    std::this_thread::sleep_for(k_job_poll_interval);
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
  // A `job add` may hold the lock for a moment.
  const auto deadline = std::chrono::steady_clock::now() + k_lock_wait;
  auto store = JobStore::open(files, path, options);
  while (!store && store.error().reason == "store_busy" && !service.stop() &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(k_job_poll_interval);
    store = JobStore::open(files, path, options);
  }
  VARVE_TRY(store);
  JobStore& jobs = **store;
  if (!jobs.original_path().empty()) {
    service.log(
        "the log ended in an incomplete record; the store is now a copy without it, and "
        "the original is " +
        jobs.original_path());
  }
  ListenOptions socket;
  socket.socket_path = service.socket_path;
  socket.socket_mode = service.socket_mode;
  socket.log = service.log;
  VARVE_ASSIGN(const std::string socket_path, jobs.listen(socket));
  service.listening(socket_path);
  while (!service.stop()) {
    if (auto failure = jobs.listener_error()) {
      return std::unexpected(*std::move(failure));
    }
    std::this_thread::sleep_for(5 * k_job_poll_interval);
  }
  return {};
}

}  // namespace varve::tay
