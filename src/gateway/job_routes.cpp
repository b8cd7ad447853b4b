// SPDX-License-Identifier: MIT OR Apache-2.0
#include "gateway/job_routes.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <utility>
#include <vector>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "gateway/refusals.hpp"
#include "http/answers.hpp"
#include "http/http_head.hpp"
#include "tay/payload/event.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/server/job_client.hpp"
#include "varve/file_system.hpp"

namespace varve::gateway {

namespace {

constexpr std::uint64_t k_max_worker_capacity = 256;
constexpr std::size_t k_max_runtime_id_bytes = 128;
// The SDK insists on the 43 characters that so many bytes have in base64.
constexpr std::size_t k_token_bytes = 32;

// What `*` in the pattern stands for, which may contain slashes; unset if the path does not match.
std::optional<std::string_view> match_path(std::string_view pattern, std::string_view path) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) {
    return path == pattern ? std::optional(std::string_view()) : std::nullopt;
  }
  if (path.size() < pattern.size() || !path.starts_with(pattern.substr(0, star)) ||
      !path.ends_with(pattern.substr(star + 1))) {
    return std::nullopt;
  }
  return path.substr(star, path.size() - pattern.size() + 1);
}

serve::HttpResponse json_text_answer(std::string text, int status = 200) {
  return serve::text_answer(std::move(text), "application/json", status);
}

serve::HttpResponse no_content() { return {.status = 204, .headers = {}, .body = {}}; }

Result<tay::WireMessage> body_of(const serve::HttpRequest& request) {
  auto body = tay::decode_wire_value(request.body);
  if (!body) {
    return refuse("invalid_json", body.error().message);
  }
  if (!tay::MapFields(body->value).good()) {
    return refuse("invalid_json", "the body must be a JSON object");
  }
  return body;
}

// Only named members are passed on, so that a body cannot choose the type or terms of a request.
Json members_of(tay::MapFields& in, std::initializer_list<const char*> names) {
  Json out = Json::object();
  for (const char* const name : names) {
    if (in.has(name)) {
      out.set(name, Json::raw(tay::value_json(in.value(name))));
    }
  }
  return out;
}

Result<WorkerSession::RunIds> run_ids_of(tay::MapFields& in) {
  WorkerSession::RunIds run{std::string(in.text("execution_id")),
                            std::string(in.text("reservation_id"))};
  if (run.execution.empty() || run.reservation.empty()) {
    return refuse("invalid_execution",
                  "a report must repeat the `execution_id` and `reservation_id` of `execute`");
  }
  return run;
}

Json failure_fields(std::string_view type, std::string_view message) {
  return Json::object().set("error", Json::object().set("type", type).set("message", message));
}

std::string new_worker_token() {
  std::array<std::byte, k_token_bytes> bytes{};
  io::system_environment().random(bytes);
  std::string token = base::to_base64(bytes);
  std::ranges::replace(token, '+', '-');
  std::ranges::replace(token, '/', '_');
  return token;
}

}  // namespace

serve::HttpResponse JobRoutes::answer(const serve::HttpRequest& request) {
  struct Route {
    std::string_view pattern;
    std::string_view method;
    Answer (JobRoutes::*handler)(const Call&);
  };
  // The first pattern that matches is the path's.
  static constexpr std::array k_routes = {
      Route{"/jobs", "POST", &JobRoutes::enqueue},
      Route{"/jobs/*/result", "GET", &JobRoutes::result},
      Route{"/jobs/*", "GET", &JobRoutes::status},
      Route{"/jobs/*", "DELETE", &JobRoutes::cancel},
      Route{"/schedules", "POST", &JobRoutes::schedule},
      Route{"/schedules", "GET", &JobRoutes::schedules},
      Route{"/schedules/*", "GET", &JobRoutes::schedule_status},
      Route{"/schedules/*", "DELETE", &JobRoutes::cancel_schedule},
      Route{"/health", "GET", &JobRoutes::health},
      Route{"/workers", "POST", &JobRoutes::register_worker},
      Route{"/workers", "DELETE", &JobRoutes::close_worker},
      Route{"/workers/started", "POST", &JobRoutes::started},
      Route{"/workers/complete", "POST", &JobRoutes::complete},
      Route{"/queues/*/claim", "POST", &JobRoutes::claim},
  };
  std::string_view pattern;
  std::string methods;
  for (const Route& route : k_routes) {
    const auto name = match_path(route.pattern, request.path);
    if (!name || (!pattern.empty() && route.pattern != pattern)) {
      continue;
    }
    if (route.method == request.method) {
      auto answered = (this->*route.handler)({request, *name});
      if (!answered) {
        return refusal_of(answered.error());
      }
      return *std::move(answered);
    }
    pattern = route.pattern;
    methods.append(methods.empty() ? "" : ", ").append(route.method);
  }
  if (pattern.empty()) {
    return refusal_of(
        refuse(k_no_such_path, "there is no such path; POST /jobs adds a job").error());
  }
  auto refusal = refusal_of(refuse(k_method_not_allowed, "this path takes " + methods).error());
  refusal.headers.emplace_back("Allow", methods);
  return refusal;
}

JobRoutes::Answer JobRoutes::enqueue(const Call& call) {
  VARVE_ASSIGN(const tay::WireMessage body, body_of(call.request));
  if (body.has_huge_integer) {
    return refuse("invalid_definition", "an integer must be from -2^63 to 2^64-1");
  }
  tay::MapFields in(body.value);
  Json fields = members_of(in, {"task", "args", "options"});
  // An option in the wrong place, such as `delay`, must not be ignored.
  if (in.has_unread()) {
    return refuse("invalid_definition", "a job has only the members `task`, `args` and `options`");
  }
  return ask("enqueue", std::move(fields), 201);
}

JobRoutes::Answer JobRoutes::ask(std::string_view type, Json fields, int status) const {
  VARVE_ASSIGN(std::string reply, client_.ask(type, std::move(fields)));
  return json_text_answer(std::move(reply), status);
}

JobRoutes::Answer JobRoutes::schedule(const Call& call) {
  VARVE_ASSIGN(const tay::WireMessage body, body_of(call.request));
  if (body.has_huge_integer) {
    return refuse("invalid_definition", "an integer must be from -2^63 to 2^64-1");
  }
  tay::MapFields in(body.value);
  Json fields = members_of(in, {"task", "args", "options", "cron", "timezone", "every", "catch_up",
                                "overlap", "declaration_id", "delay", "start_at"});
  if (in.has_unread()) {
    base::Bytes unknown;
    in.encode_unread(unknown);
    return refuse("invalid_schedule", "unsupported members: " + tay::value_json(unknown));
  }
  return ask("schedule", std::move(fields), 201);
}

// All in one page, so no client gets a `cursor` to send.
JobRoutes::Answer JobRoutes::schedules(const Call& /*call*/) {
  return ask("schedules", Json::object());
}

JobRoutes::Answer JobRoutes::schedule_status(const Call& call) {
  return ask("schedule_status", Json::object().set("schedule_id", call.name));
}

JobRoutes::Answer JobRoutes::cancel_schedule(const Call& call) {
  return ask("cancel_schedule", Json::object().set("schedule_id", call.name));
}

// A compaction does not keep the server from answering, so the state is never "compacting".
JobRoutes::Answer JobRoutes::health(const Call& /*call*/) {
  if (store_) {
    VARVE_TRY(store_->check());
  }
  VARVE_TRY(client_.connect_producer());
  return serve::json_answer(Json::object().set("type", "health").set("state", "ready"));
}

JobRoutes::Answer JobRoutes::ask_about_job(std::string_view type, const Call& call,
                                           Json fields) const {
  fields.set("job_id", call.name);
  return ask(type, std::move(fields));
}

JobRoutes::Answer JobRoutes::status(const Call& call) {
  return ask_about_job("status", call, Json::object());
}

JobRoutes::Answer JobRoutes::cancel(const Call& call) {
  return ask_about_job("cancel", call, Json::object());
}

// Only the SDK's client of the socket refuses long lists.
JobRoutes::Answer JobRoutes::result(const Call& call) {
  return ask_about_job("result", call, Json::object().set("full", true));
}

JobRoutes::Answer JobRoutes::register_worker(const Call& call) {
  VARVE_ASSIGN(const tay::WireMessage body, body_of(call.request));
  tay::MapFields in(body.value);
  const WorkerSession::Identity identity{
      tay::cut_text(in.text("runtime_id"), k_max_runtime_id_bytes),
      std::string(tay::is_given(in, "queue") ? in.text("queue") : "default")};
  const std::uint64_t capacity = in.integer("capacity", 1, k_max_worker_capacity);
  in.require(!identity.runtime_id.empty() && tay::is_key(identity.queue) &&
             !in.list("tasks").empty());
  if (!in.good()) {
    return refuse("invalid_worker",
                  "a worker needs a `runtime_id`, a list of `tasks` and a `capacity` of 1 to 256, "
                  "and may name a `queue`");
  }
  VARVE_ASSIGN(auto connection, client_.connect_worker(identity.runtime_id, capacity));
  VARVE_TRY(ask_on(*connection, "register_tasks",
                   members_of(in, {"tasks"}).set("queues", Json::array().push(identity.queue))));
  VARVE_ASSIGN(Session session, WorkerSession::start(std::move(connection), identity));
  const std::string token = new_worker_token();
  const base::MutexLock lock(mutex_);
  if (sessions_.size() >= max_workers_) {
    return fail(ErrorCode::limit, k_too_many_workers,
                std::to_string(max_workers_) + " workers are registered, which is the limit");
  }
  sessions_.emplace(token, std::move(session));
  return serve::json_answer(Json::object().set("worker_token", token), 201);
}

Result<JobRoutes::Session> JobRoutes::session_of(const Call& call) const {
  base::MutexLock lock(mutex_);
  const auto found = sessions_.find(serve::bearer_token(call.request));
  if (found != sessions_.end() && !found->second->has_ended()) {
    return found->second;
  }
  const bool is_full = sessions_.size() >= max_workers_;
  lock.unlock();
  // The SDK answers `unknown_worker` by registering, and ends if that fails.
  if (is_full) {
    return fail(ErrorCode::locked, reasons::k_no_listener, "no further worker is admitted");
  }
  VARVE_TRY(client_.connect_producer());
  return refuse(k_unknown_worker,
                "the worker's token is missing or its session has ended; register with POST "
                "/workers, and send `Authorization: Bearer TOKEN`");
}

JobRoutes::Answer JobRoutes::close_worker(const Call& call) {
  VARVE_ASSIGN(const Session session, session_of(call));
  session->end();
  expire_workers();
  return no_content();
}

JobRoutes::Answer JobRoutes::claim(const Call& call) {
  VARVE_ASSIGN(const Session session, session_of(call));
  if (call.name != session->identity().queue) {
    return refuse("wrong_queue",
                  "the worker has registered for the queue " + session->identity().queue);
  }
  VARVE_ASSIGN(auto event, session->claim());
  if (!event) {
    return no_content();
  }
  return json_text_answer(*std::move(event));
}

JobRoutes::Answer JobRoutes::started(const Call& call) {
  VARVE_ASSIGN(const Session session, session_of(call));
  VARVE_ASSIGN(const tay::WireMessage body, body_of(call.request));
  tay::MapFields in(body.value);
  VARVE_ASSIGN(const auto run, run_ids_of(in));
  // With the member `job_id`, the server may offer this worker the job's next attempt if the report
  // is lost; see (*) in tay/queue/server/job_protocol.hpp.
  VARVE_ASSIGN(std::string reply,
               session->report("started", run, Json::object().set("job_id", nullptr)));
  VARVE_ASSIGN(const base::Bytes accepted, tay::accepted_reply(reply));
  if (!tay::MapFields(accepted).boolean("stale")) {
    return json_text_answer(std::move(reply));
  }
  // After an error the SDK neither runs the function nor reports, so the slot is freed for it.
  VARVE_TRY(session->report("failed", run, failure_fields("Stale", "the run was not started")));
  return refuse(k_stale_execution, "the run was cancelled or has ended; do not start it");
}

JobRoutes::Answer JobRoutes::complete(const Call& call) {
  VARVE_ASSIGN(const Session session, session_of(call));
  VARVE_ASSIGN(const tay::WireMessage body, body_of(call.request));
  tay::MapFields in(body.value);
  VARVE_ASSIGN(const auto run, run_ids_of(in));
  const std::string_view outcome = in.text("outcome");
  if (outcome != "success" && outcome != "failure") {
    return refuse("invalid_outcome", R"(`outcome` must be "success" or "failure")");
  }
  Result<std::string> reply;
  if (outcome == "failure") {
    reply = session->report("failed", run, members_of(in, {"error"}));
  } else if (body.has_huge_integer) {  // a refusal would leave the job waiting for its timeout
    reply = session->report(
        "failed", run, failure_fields("InvalidResult", "the result has an integer beyond 64 bits"));
  } else {
    reply = session->report("succeeded", run, members_of(in, {"result"}));
  }
  VARVE_ASSIGN(std::string text, std::move(reply));
  return json_text_answer(std::move(text));
}

void JobRoutes::expire_workers() {
  // After a pause of this process, the workers' requests have yet to be read.
  constexpr std::chrono::seconds k_min_pause(5);
  const auto now = std::chrono::steady_clock::now();
  std::vector<Session> removed;
  base::MutexLock lock(mutex_);
  if (now - std::exchange(expired_at_, now) >= k_min_pause) {
    excused_until_ = now + k_session_silence;
  }
  for (auto next = sessions_.begin(); next != sessions_.end();) {
    const auto current = next++;
    if (current->second->has_ended() || (now >= excused_until_ && current->second->is_silent())) {
      removed.push_back(std::move(sessions_.extract(current).mapped()));
    }
  }
  lock.unlock();
  for (const Session& session : removed) {
    if (!session->has_ended()) {
      session->end();
      log_("the HTTP worker " + session->identity().runtime_id +
           " has been silent for a minute; its jobs go to other workers");
    }
  }
}

}  // namespace varve::gateway
