// SPDX-License-Identifier: MIT OR Apache-2.0
// The actions of `job` that make a change themselves or ask
// the store's owner to.
#include <algorithm>
#include <array>
#include <cerrno>
#include <limits>
#include <ranges>
#include <utility>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "tay/admin/job_lock_wait.hpp"
#include "tay/admin/lost_settings.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/job_list.hpp"
#include "tay/commands/scan.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/server/job_client.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/read/refusal.hpp"

namespace varve::tay {

namespace {

using JobAction = model::JobChange::Action;

// Long enough for an owner that is opening or compacting a large store.
constexpr std::chrono::seconds k_owner_reply_timeout(60);

constexpr const char* k_stop_advice =
    "only a worker of varve.tasks with --processes can stop a plain function, and a task in a "
    "thread must check current_job().cancelled";

constexpr const char* k_held_retry_warning =
    "a repair has held the job; check it with `varve job show`, and then use `varve job release`";

bool is_on_one_job(const model::JobChange& change) {
  return change.action == JobAction::add || change.action == JobAction::retry ||
         change.action == JobAction::cancel;
}

// Empty unless the reply to a release names jobs that it has skipped.
std::string skipped_release_warning(MapFields& reply) {
  constexpr std::size_t k_max_named_jobs = 10;
  const std::vector<ByteSpan> skipped = given_list(reply, "skipped");
  if (skipped.empty()) {
    return {};
  }
  std::string out = "skipped " + model::count_of(skipped.size(), "job") +
                    " whose predecessor is missing, and may never have run; check each with "
                    "`varve job show`, and release or cancel it by its id:";
  for (const ByteSpan id : skipped | std::views::take(k_max_named_jobs)) {
    out.append(" ").append(reply.text_of(id));
  }
  return skipped.size() > k_max_named_jobs ? out + " ..." : out;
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
  if (change.action == JobAction::reschedule) {
    VARVE_TRY(ask("schedule", change.schedule));
    report.detail.set("schedule_id", change.id);
    return report;
  }
  if (change.action == JobAction::policy) {
    VARVE_ASSIGN(const Bytes reply, ask("set_policy", Json::object()
                                                          .set("queue", change.id)
                                                          .set("policy", change.policy)
                                                          .set("reset", change.resets_policy)));
    if (change.policy.find("paused") != nullptr && !MapFields(reply).boolean("has_jobs")) {
      report.detail.set("warning", "the store has no job in this queue; check its name");
    }

    return report;
  }
  const bool cancels = change.action == JobAction::cancel_matching;
  const bool releases = change.action == JobAction::release_matching;
  const std::string done = cancels ? "cancelled" : releases ? "released" : "retried";
  std::uint64_t count = 0;
  std::uint64_t continuing = 0;
  std::uint64_t still_running = 0;
  std::uint64_t dependents = 0;
  std::string after;
  do {
    auto reply = ask(change.stops ? "stop_jobs"
                     : cancels    ? "cancel_jobs"
                     : releases   ? "release_jobs"
                                  : "retry_jobs",
                     page_request(change.filter, after).set("dry_run", change.only_count));
    if (!reply && count != 0 && !change.only_count) {
      // Beginning again could retry a job that has failed once more meanwhile.
      reply.error().reason = "partly_" + done;
      reply.error().message += "; at least " + std::to_string(count) + " jobs were " + done;
    }
    VARVE_TRY(reply);
    MapFields in(*reply);
    count += in.integer(done);
    continuing += change.stops ? in.integer("continuing") : 0;
    still_running += in.has(k_still_running) ? in.integer(k_still_running) : 0;
    dependents += in.has("dependents") ? in.integer("dependents") : 0;
    if (std::string warning = skipped_release_warning(in); !warning.empty()) {
      report.detail.set("warning", std::move(warning));
    }
    after = is_given(in, "next") ? in.text("next") : "";
  } while (!after.empty());
  report.dry_run = change.only_count;
  report.detail.set(done, count);
  if (continuing != 0) {
    report.detail.set("warning", "the function of " + model::count_of(continuing, "job") +
                                     " continues; " + k_stop_advice);
  }
  if (still_running != 0) {
    report.detail.set(k_still_running, still_running)
        .set("warning", "skipped " + model::count_of(still_running, "job") +
                            " whose function is still running after its timeout, and may yet do "
                            "its work");
  } else if (dependents != 0) {
    report.detail.set("warning", "the count omits " + model::count_of(dependents, "job") +
                                     " that a predecessor has discarded; such a job runs again "
                                     "once its failed predecessors are retried, unless you "
                                     "cancel it first");
  }
  return report;
}

Result<WriteReport> change_by_own_requests(JobEngine& engine, const model::JobChange& change) {
  if (!change.filter.error.empty() || change.action == JobAction::unschedule ||
      change.action == JobAction::reschedule) {
    VARVE_TRY(engine.errors().load(&engine.jobs()));
  }
  if (change.action == JobAction::policy || change.filter.held) {
    VARVE_TRY(engine.load_policies());
  } else {
    engine.load_leases();
  }
  Scheduler scheduler(engine);
  JobProtocol protocol(engine, scheduler, {}, false, {});
  return change_by_requests(change, [&](const char* type, Json fields) -> Result<Bytes> {
    const auto text_of = [](std::string_view frame) {
      return take_frame(frame, frame.size()).value().value();
    };
    JobPeer peer;
    peer.greeted = peer.is_varve = true;
    std::string request;
    append_frame(request, type, "request", std::move(fields));
    VARVE_TRY(protocol.handle(peer, text_of(request)));
    while (peer.awaits_reply()) {
      protocol.continue_selections(std::array{&peer});
    }
    VARVE_TRY(engine.writer().commit());
    return accepted_reply(text_of(peer.output));
  });
}

Result<Id> typed_job_id(const std::string& digits) {
  if (const auto parsed = parse_id(digits)) {
    return *parsed;
  }
  return fail(ErrorCode::invalid_argument, "job_id",
              "'" + digits + "' is not a job id; expected 32 hex digits");
}

Result<Predecessors> predecessors_for(const model::JobChange& change) {
  std::set<Id> ids;
  for (const std::string& digits : change.after) {
    VARVE_ASSIGN(const Id id, typed_job_id(digits));
    ids.insert(id);
  }
  return Predecessors{{ids.begin(), ids.end()}, change.always};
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
  return typed_job_id(change.id);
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

// A Store v1 cannot say that a job's timeout replaces that of its task.
JobTerms terms_for(io::FileSystem& files, const std::string& path, const model::JobChange& change) {
  const auto current = files.identity_of(io::join(path, k_current_name));
  const bool is_v1 = !current && current.error().system_errno == ENOENT;
  return {change.lock.value_or(""), change.expires_at_ms.value_or(k_nil),
          change.expires_after_ms.value_or(k_nil), change.timeout_ms && !is_v1};
}

Result<WriteReport> change_through_owner(io::FileSystem& files, const std::string& path,
                                         const model::JobChange& change, const JobTerms& terms,
                                         const Id& id) {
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
    VARVE_ASSIGN(const Predecessors after, predecessors_for(change));
    fields = job_request_json(definition, id, terms, std::nullopt, after).set("full", true);
  }
  const char* const type = adds                                ? "enqueue"
                           : change.action == JobAction::retry ? "retry"
                           : change.stops                      ? "stop"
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
  if (change.action == JobAction::retry && is_set(job, "held")) {
    report.detail.set("warning", k_held_retry_warning);
  }
  if (change.stops) {
    report.detail.set("function", in.text("function"));
    if (in.text("function") == "continues") {
      report.detail.set("warning", std::string("the job's function continues; ") + k_stop_advice);
    }
  }
  return report;
}

Result<WriteReport> change_as_owner(io::FileSystem& files, const std::string& path,
                                    const model::JobChange& change, const JobTerms& terms,
                                    const Id& id, const LogWriterOptions& options) {
  const bool adds = change.action == JobAction::add;
  LogWriterOptions opening = options;
  opening.budgets = without_retained(options.budgets);
  auto owner = Ownership::take(files, path);  // a stand-in keeps the store, and makes the change
  if (!owner) {
    return std::unexpected(to_error(owner.error()));
  }
  auto candidate = recovered(*std::move(owner), opening);
  VARVE_TRY(candidate);
  if (adds && change.id.empty() && candidate->jobs.find(id) != nullptr) {
    return fail(ErrorCode::invalid_argument, "conflict", "the random job id is taken; try again");
  }
  VARVE_ASSIGN(JobEngine engine, activated_engine(*candidate, options, k_served_limits));
  if (!is_on_one_job(change)) {
    return change_by_own_requests(engine, change);
  }
  JobEngine::Insertion job;
  if (adds) {
    JobDefinition wanted = definition_for(change);
    if (const auto kept = engine.scheduled_at_ms(id); kept && change.is_time_relative) {
      wanted.scheduled_at_ms = kept;
    }
    VARVE_ASSIGN(const Predecessors after, predecessors_for(change));
    VARVE_ASSIGN(const Bytes definition, encode_job_definition(wanted, after));
    NewJob prepared = engine.prepare(id, definition);
    prepared.terms = terms;
    VARVE_ASSIGN(job, engine.insert(prepared));
  } else {
    VARVE_ASSIGN(job.job, engine.require(id));
    engine.load_leases();
    job.existed = change.stops && engine.job(job.job).state == JobState::cancelled;
    if (!job.existed) {
      VARVE_TRY(change.action == JobAction::retry ? engine.retry_on_request(job.job)
                                                  : engine.cancel(job.job));
    }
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
      .set("state", to_text(engine.shown(job.job).state))
      .set("revision", engine.job(job.job).revision);
  if (change.action == JobAction::retry) {
    // The retry is stored, and the next server reports a list that cannot be read.
    const auto holds = read_holds(writer.owner().root());
    if ((holds && is_on_hold(*holds, engine.job(job.job))) ||
        engine.has_lost_predecessor(engine.job(job.job))) {
      report.detail.set("warning", k_held_retry_warning);
    }
  }
  if (change.stops && engine.job(job.job).attempted_at != k_nil) {
    report.detail.set(
        "warning",
        "no server runs, so no worker was told to stop the job; if its function still "
        "runs, repeat the command when the server has started");
  }
  return report;
}

Result<WriteReport> apply_job_change(io::FileSystem& files, const std::string& path,
                                     const model::JobChange& change, const WriteRequest& request) {
  if (request.options.contains("retention")) {
    return fail(ErrorCode::invalid_argument, "usage", "--retention applies only to job serve");
  }
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const Id id, job_id_for(change, *options.environment));
  if (change.action == JobAction::add) {
    VARVE_ASSIGN(const Predecessors after, predecessors_for(change));
    VARVE_TRY(encode_job_definition(definition_for(change), after));  // before the store is opened
    if (change.lock && !is_key(*change.lock)) {
      return fail(ErrorCode::invalid_argument, "invalid_options",
                  "a lock must be 1 to 255 bytes of UTF-8 without U+0000");
    }
  }
  JobTerms terms = terms_for(files, path, change);
  LockWait wait(files, path, k_serving_signal, k_owner_reply_timeout);
  for (;;) {
    auto direct = change_as_owner(files, path, change, terms, id, options);
    // A user who may not write to the store may still be admitted to its socket.
    const bool denied =
        !direct && (direct.error().path.ends_with(k_lock_name) || direct.error().path == path) &&
        (direct.error().system_errno == EACCES || direct.error().system_errno == EROFS);
    if (direct || (!denied && direct.error().reason != reasons::k_store_busy)) {
      return direct;
    }
    auto asked = change_through_owner(files, path, change, terms, id);
    // Such a user cannot see the store's version either.
    if (!asked && asked.error().reason == reasons::k_not_offered &&
        std::exchange(terms.has_own_timeout, false)) {
      asked = change_through_owner(files, path, change, terms, id);
    }
    if (asked || asked.error().reason != reasons::k_no_listener) {
      return asked;
    }
    if (!wait.again()) {
      direct.error().message += denied ? "; another user needs a running server with "
                                         "`--socket-mode 660`, and must be in its group"
                                       : " and does not listen; call listen() in that process, or "
                                         "run `varve job serve` instead";
      return direct;
    }
  }
}

}  // namespace

Result<WriteReport> change_job(io::FileSystem& files, const std::string& path,
                               const model::JobChange& change, const WriteRequest& request) {
  if (change.action == JobAction::reschedule) {
    VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
    const auto now_ms = static_cast<std::uint64_t>(options.environment->now_us()) / 1000;
    model::JobChange declared = change;
    VARVE_ASSIGN(declared.schedule, request_for_saved_schedule(files, change.from, change.id,
                                                               now_ms, options.budgets));
    return apply_job_change(files, path, declared, request);
  }
  if (change.action != JobAction::policy) {
    return apply_job_change(files, path, change, request);
  }
  WriteReport report;
  if (change.resets_policy || !change.policy.as_object()->empty()) {
    VARVE_ASSIGN(report, apply_job_change(files, path, change, request));
  }
  VARVE_ASSIGN(Json::Array policies, list_policies(files, path));
  report.detail.set("policies", std::move(policies));
  return report;
}

}  // namespace varve::tay
