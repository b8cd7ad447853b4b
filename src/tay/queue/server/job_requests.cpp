// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests of producers. docs/internals/queue.md lists Varve's additions to the protocol.
#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/server/job_reports.hpp"
#include "tay/queue/server/job_socket.hpp"

namespace varve::tay {

namespace {

// Of Varve's additions. It rises with each release that adds something on which a client may rely.
constexpr std::uint64_t k_protocol = 1;
constexpr std::size_t k_max_tasks_per_peer = 4096;
constexpr std::size_t k_max_process_name_bytes = 64;
constexpr std::uint64_t k_max_peer_capacity = 65'535;
// Refusals for one reason are logged this often.
constexpr std::uint64_t k_refusal_note_interval_ms = 10'000;

template <class T>
Json optional_json(const std::optional<T>& value) {
  return value ? Json(std::uint64_t{*value}) : Json();
}

Json schedule_reply(const ScheduleInfo& schedule) {
  Json out = Json::object();
  out.set("schedule_id", schedule.id).set("schedule", schedule_json(schedule));
  return out;
}

}  // namespace

Json schedule_json(const ScheduleInfo& schedule) {
  const ScheduleDefinition& definition = schedule.definition;
  const bool is_cron = !definition.cron.empty();
  Json out = Json::object();
  out.set("id", schedule.id)
      .set("task", definition.job.worker_key)
      .set("args", Json::raw(definition.job.args_json))
      .set("queue", definition.job.queue_key)
      .set("cron", is_cron ? Json(definition.cron) : Json())
      .set("every_ms", is_cron ? Json() : Json(definition.every_ms))
      .set("timezone", definition.timezone)
      .set("next_at", schedule.next_at_ms)
      .set("last_at", optional_json(schedule.last_at_ms))
      .set("cancelled", schedule.cancelled)
      .set("problem", schedule.problem.empty() ? Json() : Json(schedule.problem))
      .set("warning", schedule.warning.empty() ? Json() : Json(schedule.warning))
      .set("cancelled_at", optional_json(schedule.cancelled_at_ms))
      .set("revision", schedule.revision);
  if (const auto stored = encode_schedule_definition(definition)) {
    MapFields in(*stored);
    for (const char* key : {"kind", "expression", "overlap", "catch_up", "options"}) {
      out.set(key, Json::raw(value_json(in.value(key))));
    }
  }
  return out;
}

const JobProtocol::Route* JobProtocol::route_of(std::string_view type) {
  static constexpr std::array k_routes = {
      Route{"hello", "hello_ok", &JobProtocol::hello},
      Route{"register_tasks", "tasks_registered", &JobProtocol::change_tasks},
      Route{"unregister_tasks", "tasks_unregistered", &JobProtocol::change_tasks},
      Route{"enqueue", "enqueued", &JobProtocol::enqueue},
      Route{"check_job", "job_checked", &JobProtocol::check_job},
      Route{"status", "status", &JobProtocol::status},
      Route{"result", "result", &JobProtocol::result},
      Route{"cancel", "cancelled", &JobProtocol::cancel_or_retry},
      Route{"retry", "retried", &JobProtocol::cancel_or_retry},
      Route{"stop", "stopped", &JobProtocol::stop},
      Route{"explain", "explained", &JobProtocol::explain},
      Route{"declare", "declared", &JobProtocol::declare},
      Route{"leave", "left", &JobProtocol::declare},
      Route{"counts", "counts", &JobProtocol::counts},
      Route{"summary", "summary", &JobProtocol::counts},
      Route{"schedule", "scheduled", &JobProtocol::schedule},
      Route{"cancel_schedule", "schedule_cancelled", &JobProtocol::cancel_schedule},
      Route{"schedules", "schedules", &JobProtocol::list_schedules},
      Route{"schedule_status", "schedule_status", &JobProtocol::schedule_status},
      Route{"jobs", "jobs", &JobProtocol::select_jobs},
      Route{"retry_jobs", "jobs_retried", &JobProtocol::select_jobs},
      Route{"cancel_jobs", "jobs_cancelled", &JobProtocol::select_jobs},
      Route{"stop_jobs", "jobs_stopped", &JobProtocol::select_jobs},
      Route{"release_jobs", "jobs_released", &JobProtocol::select_jobs},
      Route{"ended_jobs", "ended_jobs", &JobProtocol::ended_jobs},
      Route{"policies", "policies", &JobProtocol::policies},
      Route{"set_policy", "policies", &JobProtocol::policies},
      Route{"set_policies", "policies_set", &JobProtocol::set_policies},
      Route{"started", "accepted", &JobProtocol::report},
      Route{"succeeded", "accepted", &JobProtocol::report},
      Route{"failed", "accepted", &JobProtocol::report},
      Route{"unclaimed", "unclaimed", &JobProtocol::unclaimed},
      Route{"heartbeat", "heartbeat_ok", &JobProtocol::heartbeat},
      Route{"hold_lease", "lease_held", &JobProtocol::hold_lease},
      Route{"renew", "renewed", &JobProtocol::renew},
      Route{"claim_run", "run_claimed", &JobProtocol::claim_run},
      Route{"resume", "resumed", &JobProtocol::resume},
      Route{"timed_out", "accepted", &JobProtocol::timed_out},
      Route{"end_lease", "lease_ended", &JobProtocol::end_lease},
  };
  const auto found = std::ranges::find(k_routes, type, &Route::request);
  return found != k_routes.end() ? &*found : nullptr;
}

Result<void> JobProtocol::handle(JobPeer& peer, std::string_view frame) {
  VARVE_ASSERT(!peer.awaits_reply());
  VARVE_ASSIGN(const WireMessage message, decode_message(frame));
  const Route* const route = route_of(message.type);
  Request request{peer, message, MapFields(message.value)};
  if (message.type != "renew") {  // which a supervisor also sends for a frozen process
    peer.heard_at_ms = engine_.attended_ms();
  }
  Result<Json> reply;
  if (route == nullptr) {
    reply = bad_call(reasons::k_unknown_type, "this type of message is not known");
  } else if (peer.greeted == (message.type == "hello")) {
    reply = bad_call("handshake", "`hello` must be the first request, and only the first");
  } else if (message.has_huge_integer && route->reply != "accepted") {
    reply = bad_call("invalid_definition", "an integer must be from -2^63 to 2^64-1");
  } else {
    reply = (this->*route->answer)(request);
  }
  send_reply(request, std::move(reply));
  return {};
}

void JobProtocol::send_reply(const Request& request, Result<Json> reply) {
  JobPeer& peer = request.peer;
  const WireMessage& message = request.message;
  if (peer.awaits_reply()) {
    return;
  }
  if (reply) {
    // Another thread of the worker sends these, and would never read a reply.
    if (!peer.sends_heartbeats || message.type != "heartbeat") {
      append_frame(peer.output, route_of(message.type)->reply, message.request_id,
                   *std::move(reply));
    }
  } else {
    if (message.type == "enqueue") {
      note_refusal(reply.error());
    }
    append_frame(peer.output, "error", message.request_id,
                 Json::object().set("error", error_json(reply.error())));
  }
}

void JobProtocol::note_refusal(const Error& error) {
  ++statistics_.jobs_refused;
  const std::uint64_t now = engine_.elapsed_ms();
  if (std::uint64_t& until = quiet_until_ms_[error.reason]; now >= until) {
    until = now + k_refusal_note_interval_ms;
    notes_.push_back("refused a job (" + std::to_string(statistics_.jobs_refused) +
                     " since the start): " + error.text());
  }
}

// A client that was given the socket, and cannot see the store at all, says "any".
bool JobProtocol::is_this_store(std::string_view token) {
  if (token == store_token_ || token == "any") {
    return true;
  }
  const auto root = engine_.writer().owner().root().identity();
  return root && token == identity_token(root->device, root->inode);
}

Result<Json> JobProtocol::hello(Request& request) {
  MapFields& in = request.in;
  const std::string_view mode = in.text("mode");
  in.require(mode == "client" || mode == "worker" || mode == "embedded");
  in.require(!in.text("runtime_id").empty());
  const std::uint64_t capacity = in.integer("max_concurrency", 0, k_max_peer_capacity);
  if (!in.good() || (capacity == 0) != (mode == "client")) {
    return bad_call("invalid_hello",
                    "`hello` needs a `runtime_id`, and the `mode` client with `max_concurrency` "
                    "0, or worker or embedded with 1 to 65535");
  }
  if (is_given(in, "store") && !is_this_store(in.text("store"))) {
    return bad_call("other_store", "the socket belongs to another store");
  }
  // Such a worker cancels schedules as it starts, which would pass for an operator's decision.
  if (in.text("runtime_id") == "varve.tasks" && !in.has("lease_lock")) {
    return bad_call("old_client",
                    "this process has varve.tasks from Varve 0.8 or earlier, which the server does "
                    "not support; upgrade and restart it");
  }
  if (is_given(in, "lease")) {
    VARVE_TRY(grant_lease(request));
  }
  request.peer.greeted = true;
  request.peer.is_varve = is_given(in, "store");
  request.peer.capacity = capacity;
  request.peer.runtime = cut_text(in.text("runtime_id"), k_max_process_name_bytes);
  // That is how Tay's SDK names itself. Any other worker shows it with its first run.
  request.peer.sends_started = request.peer.is_varve || is_set(in, "acknowledges") ||
                               in.text("runtime_id").starts_with("python-");
  request.peer.demand.takes_long_lists = request.peer.is_varve || is_set(in, "long_lists");
  if (!request.peer.is_varve) {
    return Json::object();
  }
  request.peer.stops_jobs = is_set(in, "stops_jobs");
  request.peer.starts_stand_in = is_set(in, "starts_stand_in");
  request.peer.wants_lease_lock = is_set(in, "lease_lock");
  request.peer.sends_heartbeats = is_set(in, "heartbeats");
  if (is_given(in, "process")) {
    request.peer.process = cut_text(in.text("process"), k_max_process_name_bytes);
  }
  if (is_given(in, "host")) {
    request.peer.host = cut_text(in.text("host"), k_max_process_name_bytes);
  }
  // Release 0.9 does not know `protocol`, and needs the last five members.
  return Json::object()
      .set("protocol", k_protocol)
      .set("stand_in", options_.is_stand_in)
      .set("serves_tasks", true)
      .set("offers_tasks", true)
      .set("takes_heartbeats", true)
      .set("grants_leases", true)
      .set("supervises", true);
}

Result<Json> JobProtocol::change_tasks(Request& request) {
  MapFields& in = request.in;
  JobDemand demand = request.peer.demand;
  auto& tasks = demand.tasks;
  if (is_given(in, "all_tasks")) {
    demand.all_tasks = in.boolean("all_tasks");
  }
  if (is_given(in, "queues")) {
    demand.queues.clear();
    for (const ByteSpan item : in.list("queues")) {
      demand.queues.emplace(in.text_of(item));
    }
  }
  for (const ByteSpan item : in.list("tasks")) {
    const std::string task(in.text_of(item));
    in.require(is_key(task));
    if (request.message.type == "register_tasks") {
      tasks.insert(task);
    } else {
      tasks.erase(task);
    }
  }
  const bool offers = is_given(in, "offers") ? in.boolean("offers") : request.peer.wants_offers;
  for (const ByteSpan item : given_list(in, "missing")) {
    if (const std::string_view task = in.text_of(item); request.peer.offered.contains(task)) {
      request.peer.missing.emplace(task);
    }
  }
  if (!in.good() || request.peer.capacity == 0 || tasks.size() > k_max_tasks_per_peer) {
    return bad_call("invalid_tasks",
                    "a worker can register up to 4096 `tasks`, each of 1 to 255 bytes");
  }
  request.peer.demand = std::move(demand);
  request.peer.wants_offers = offers;
  request.peer.owes_answer = false;
  return Json::object();
}

bool JobProtocol::offer_tasks(JobPeer& peer) {
  if (!peer.wants_offers || peer.owes_answer) {
    return peer.owes_answer;
  }
  const auto& queues = peer.demand.queues;
  Json::Array tasks;
  for (const JobEngine::Index index : engine_.first_ready_of_each()) {
    const std::string_view task = engine_.jobs().text(engine_.job(index).worker);
    if (tasks.size() < k_max_named_tasks && !peer.offered.contains(task) &&
        (queues.empty() || queues.contains(engine_.jobs().text(engine_.job(index).queue)))) {
      tasks.emplace_back(*peer.offered.emplace(task).first);
    }
  }
  peer.owes_answer = !tasks.empty();
  if (peer.owes_answer) {
    append_frame(peer.output, "offer_tasks", "offer",
                 Json::object().set("tasks", std::move(tasks)));
  }
  return peer.owes_answer;
}

Result<JobEngine::Index> JobProtocol::job_of(Request& request) const {
  const auto id = job_id_of(request.in.text("job_id"));
  if (!id) {
    return bad_call("job_id", "a job id has 32 hex digits, not all zero");
  }
  return engine_.require(*id);
}

// The arguments are left out unless asked for, because they could exceed the client's frame size.
Result<Json> JobProtocol::job_json(JobEngine::Index index, bool full) const {
  VARVE_ASSIGN(const JobCopy copy, engine_.copy(index));
  Json job = job_members(copy, full ? engine_.last_error(index) : std::nullopt, full);
  if (!full) {
    return job;
  }
  if (is_on_hold(engine_.holds(), engine_.job(index))) {
    job.set("held", true);
  }
  if (const Json* const progress = progress_of(index)) {
    job.set("progress", *progress);
  }
  const Job& stored = engine_.job(index);
  if (const std::uint64_t until = engine_.jobs().unavailable_until(stored); until != k_nil) {
    job.set("gate_retry_at", until);
  }
  const std::optional<JobAttempt> current = current_attempt(stored);
  add_job_notes(job, stored, engine_.errors(), engine_.terms(), current ? &*current : nullptr);
  add_continuing_function(job, stored);
  if (const Id* const holder = engine_.lock_holder(stored)) {
    job.set("lock_holder", base::to_hex(*holder));
  }
  add_awaited_jobs(job, stored, engine_.jobs(), engine_.runs(), engine_.key_blocker(stored));
  return job;
}

Json job_members(const JobCopy& copy, const std::optional<JobError>& error, bool full) {
  const JobInfo info = job_info(copy);
  const JobDefinition& definition = info.definition;
  Json job = Json::object();
  job.set("id", base::to_hex(info.id))
      .set("state", to_text(info.state))
      .set("task", definition.worker_key)
      .set("queue", definition.queue_key)
      .set("attempt", info.attempt)
      .set("durability", "persistent");
  if (full) {
    job.set("args", Json::raw(definition.args_json))
        .set("max_attempts", definition.max_attempts)
        .set("timeout_ms", definition.timeout_ms)
        .set("execution", optional_json(info.execution))
        .set("revision", info.revision)
        .set("diagnostic", optional_json(info.diagnostic))
        .set("scheduled_at", optional_json(definition.scheduled_at_ms))
        .set("eligible_at", optional_json(info.eligible_at_ms))
        .set("inserted_at", info.inserted_at_ms)
        .set("attempted_at", optional_json(info.attempted_at_ms))
        .set("completed_at", optional_json(info.completed_at_ms))
        .set("ended_at", copy.job.terminal_at == k_nil ? Json() : Json(copy.job.terminal_at));
    if (definition.retries_forever) {
      job.set("retries_forever", true);
    }
    if (!definition.availability_key.empty()) {
      job.set("availability_key", definition.availability_key);
    }
    if (error) {
      job.set("last_error", Json::object()
                                .set("message", error->message)
                                .set("traceback", error->traceback)
                                .set("attempt", error->attempt)
                                .set("at", error->at_ms));
    }
  }
  return job;
}

Result<Json> JobProtocol::job_reply(Request& request, JobEngine::Index index) const {
  VARVE_ASSIGN(Json job, job_json(index, request.in.has("full")));
  const Job& info = engine_.job(index);
  Json out = Json::object();
  out.set("job_id", base::to_hex(info.id))
      .set("status", to_text(engine_.jobs().shown_state(info)))
      .set("job", std::move(job));
  return out;
}

Result<Json> JobProtocol::status(Request& request) {
  VARVE_ASSIGN(const JobEngine::Index index, job_of(request));
  return job_reply(request, index);
}

Result<Json> JobProtocol::result(Request& request) {
  VARVE_ASSIGN(const JobEngine::Index index, job_of(request));
  VARVE_ASSIGN(const ByteSpan value, engine_.result(index));
  // The SDK would close its connection, which interrupts its runs.
  if (!request.in.has("full") && has_long_collection(value)) {
    return fail(ErrorCode::limit, "result_items",
                "the result has a list or object of more than 10000 items, which Tay's SDK "
                "refuses; read it with varve.JobClient or `varve state`");
  }
  Json out = Json::object();
  out.set("job_id", base::to_hex(engine_.job(index).id))
      .set("result", Json::raw(value_json(value)));
  return out;
}

Result<Json> JobProtocol::cancel_or_retry(Request& request) {
  return engine_.with_space([&]() -> Result<Json> {
    VARVE_ASSIGN(const JobEngine::Index index, job_of(request));
    VARVE_TRY(engine_.load(index));
    VARVE_TRY(request.message.type == "retry" ? engine_.retry_on_request(index)
                                              : engine_.cancel(index));
    return job_reply(request, index);
  });
}

Result<Json> JobProtocol::schedule(Request& request) {
  MapFields& in = request.in;
  VARVE_ASSIGN(ScheduleDefinition definition, read_schedule_request(in, 0));
  std::string id;
  if (is_given(in, "declaration_id")) {
    id = storable_schedule_id(in.text("declaration_id"));
  } else {
    // An application that declares the same schedule at each start must not multiply it.
    // Stored ids derive from the definition with Varve's defaults.
    VARVE_ASSIGN(const Bytes map, encode_schedule_definition(definition));
    id = base::to_hex(derived_job_id("definition", base::as_text(map)));
  }
  ScheduleStart start;
  Bytes options;
  if (is_given(in, "options")) {
    const ByteSpan sent = in.value("options");
    options.assign(sent.begin(), sent.end());
  } else {
    ValueWriter(options).map(0);
  }
  if (!request.peer.is_varve) {
    VARVE_ASSIGN(definition, read_schedule_request(in, 0, k_tay_attempts));
    start.at_once = true;
  }
  if (MapFields given(options); !is_given(given, "timeout") && !is_given(given, "timeout_ms")) {
    definition.job.timeout_ms = options_.schedule_timeout_ms;
  }
  if (is_given(in, "delay")) {
    start.delay_ms = std::exchange(definition.start_at_ms, std::nullopt);
  }
  const auto before = scheduler_.find(id);
  VARVE_ASSIGN(const JobRequest job, read_job_request(in, k_varve_attempts));
  VARVE_ASSIGN(const ScheduleInfo made,
               scheduler_.put(id, definition, start, job.terms,
                              request.peer.is_varve ? ByteSpan() : ByteSpan(options)));
  if (before && before->cancelled) {
    notes_.push_back("the cancelled schedule '" + id + "' was declared again, and runs again");
  }
  if (!request.peer.is_varve && request.peer.schedules.insert(id).second) {
    declarations_.add(id, engine_.elapsed_ms());
  }
  return schedule_reply(made);
}

// `declare` and `leave`.
Result<Json> JobProtocol::declare(Request& request) {
  if (request.message.type == "leave") {
    worker_schedules_.leave(std::exchange(request.peer.declaration, 0),
                            request.in.integer("patience_ms"));
  } else if (request.peer.declaration != 0) {
    return bad_call("invalid_declaration", "a connection can have only one `declare`");
  } else {
    VARVE_ASSIGN(request.peer.declaration, worker_schedules_.declare(request.in));
  }
  return Json::object();
}

void JobProtocol::check_declarations() {
  for (const auto& [old, new_id] :
       declarations_.take_replaced(scheduler_, engine_.epoch().schedules(), engine_.elapsed_ms())) {
    const bool cancelled = options_.cancel_replaced_schedules && scheduler_.cancel(old.id);
    notes_.push_back(
        "the task " + old.definition.job.worker_key + " now has the schedule '" + new_id +
        "'; its schedule '" + old.id + "' was not declared again and " +
        (cancelled ? "is now cancelled" : "still runs; `varve job unschedule` cancels it"));
  }
}

Result<Json> JobProtocol::schedule_status(Request& request) {
  VARVE_ASSIGN(const ScheduleInfo found,
               scheduler_.find(storable_schedule_id(request.in.text("schedule_id"))));
  return schedule_reply(found);
}

Result<Json> JobProtocol::cancel_schedule(Request& request) {
  const std::string id = storable_schedule_id(request.in.text("schedule_id"));
  VARVE_TRY(worker_schedules_.forget_withdrawal(id));
  VARVE_ASSIGN(const ScheduleInfo ended, scheduler_.cancel(id));
  return std::move(schedule_reply(ended).set("declared", declarations_.has_peer(ended.id)));
}

Result<Json> JobProtocol::list_schedules(Request& /*request*/) {
  Json all = Json::array();
  for (const ScheduleInfo& one : scheduler_.list()) {
    all.push(schedule_json(one));
  }
  return std::move(Json::object().set("schedules", std::move(all)));
}

}  // namespace varve::tay
