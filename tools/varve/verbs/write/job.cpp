// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job`: serve, add, list, retry and cancel the jobs of a job store.
#include <fmt/format.h>

#include <array>
#include <optional>

#include "cli/exit_codes.hpp"
#include "terminal/log_relay.hpp"
#include "terminal/numbers.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/write/job_actions.hpp"

namespace varve::cli {

namespace {

struct JobUsage {
  std::string_view action;
  std::string_view options;  // those of this command's own that apply
  bool needs_id;
};
constexpr std::array k_job_usages = {
    JobUsage{"serve",
             "socket socket-mode crash-counts-as-attempt no-salvage drain metrics fair-queues "
             "isolate-crashes cancel-replaced-schedules legacy-defaults",
             false},
    JobUsage{"add", "worker args queue id max-attempts timeout-ms at", false},
    JobUsage{"list", "queue state limit long", false},
    JobUsage{"show", "", true},
    JobUsage{"retry", "state queue worker error dry-run", true},
    JobUsage{"cancel", "", true},
    JobUsage{"schedules", "", false},
    JobUsage{"unschedule", "", true},
};

std::unexpected<Error> job_usage_error(const std::string& message) {
  return fail(ErrorCode::invalid_argument, "usage", message + " (see `varve job --help`)");
}

Result<void> check_job_usage(const Session& session) {
  const std::vector<std::string>& operands = session.arguments().operands;
  const std::string& action = operands.front();
  const auto usage = std::ranges::find(k_job_usages, action, &JobUsage::action);
  if (usage == k_job_usages.end()) {
    return job_usage_error(fmt::format(
        "'{}' is not serve, add, list, show, retry, cancel, schedules or unschedule", action));
  }
  bool has_filter = false;
  for (const char* name : {"state", "queue", "worker", "error"}) {
    if (action == "retry" && session.has(name)) {
      has_filter = true;
      // An unset shell variable must not select every job.
      if (session.arguments().value(name).empty()) {
        return job_usage_error(fmt::format("--{} is empty", name));
      }
    }
  }
  if (!has_filter && session.has("dry-run")) {
    return job_usage_error(
        "there is no --dry-run except for job retry with filters: the outcome depends on the state "
        "of the queue at that moment, which `job show` and `job list` print");
  }
  if (has_filter && operands.size() > 2) {
    return job_usage_error("job retry takes an ID or filters, not both");
  }
  if (!has_filter && usage->needs_id != (operands.size() > 2 && !operands[2].empty())) {
    return job_usage_error(usage->needs_id ? "ID is missing" : "job " + action + " takes no ID");
  }
  for (const Option& option : session.command().options) {
    if (session.has(option.name) && !lists_word(usage->options, option.name)) {
      return job_usage_error(fmt::format("--{} does not apply to job {}", option.name, action));
    }
  }
  if (action == "add" && !session.has("worker")) {
    return job_usage_error("--worker is missing");
  }
  return {};
}

Result<model::JobChange> job_change(const Session& session) {
  using Action = model::JobChange::Action;
  const Arguments& arguments = session.arguments();
  const std::string& action = arguments.operands.front();
  model::JobChange out;
  if (action == "retry" && arguments.operands.size() == 2) {
    out.action = Action::retry_matching;
    out.filter = job_filter(arguments);
    out.only_count = arguments.has("dry-run");
    out.error_text = arguments.value("error");
    for (const std::string& state : out.filter.states) {
      if (state != "discarded" && state != "retryable") {
        return job_usage_error("only discarded and retryable jobs can be retried");
      }
    }
    if (out.filter.states.empty()) {
      out.filter.states = {"discarded", "retryable"};
    }
    return out;
  }
  if (action != "add") {
    out.action = action == "retry"    ? Action::retry
                 : action == "cancel" ? Action::cancel
                                      : Action::unschedule;
    out.id = arguments.operands.back();
    return out;
  }
  out.id = arguments.value("id");
  out.worker = arguments.value("worker");
  if (arguments.has("queue")) {
    out.queue = arguments.value("queue");
  }
  if (arguments.has("args")) {
    out.args_json = arguments.value("args");
  }
  if (arguments.has("max-attempts")) {
    VARVE_ASSIGN(out.max_attempts, parse_count("max-attempts", arguments.value("max-attempts")));
  }
  if (arguments.has("timeout-ms")) {
    VARVE_ASSIGN(out.timeout_ms,
                 model::parse_duration_ms("timeout-ms", arguments.value("timeout-ms"),
                                          std::chrono::milliseconds(1)));
  }
  if (arguments.has("at")) {
    VARVE_ASSIGN(const base::TypedTime time,
                 parse_time("at", arguments.value("at"), session.started_us()));
    if (!time.warning.empty()) {
      session.warn_once(fmt::format("--at {}: {}", arguments.value("at"), time.warning));
    }
    if (time.microseconds < 0) {
      return job_usage_error("--at is before 1970");
    }
    out.scheduled_at_ms = static_cast<std::uint64_t>(time.microseconds) / 1000;
    const auto a_moment_later =
        base::parse_typed_time(arguments.value("at"), session.started_us() + 1);
    out.is_time_relative = a_moment_later && a_moment_later->microseconds != time.microseconds;
  }
  return out;
}

Result<int> perform_job_action(Session& session, const std::string& path) {
  const std::string& action = session.arguments().operands.front();
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto* queue, model::as_job_queue(*target.format));
  if (action == "list" || action == "show") {
    return list_jobs(session, target, *queue,
                     action == "show" ? session.arguments().operands.back() : "");
  }
  if (action == "schedules") {
    return list_schedules(session, target, *queue);
  }
  if (action == "serve") {
    return serve_jobs(session, target, *queue);
  }
  VARVE_ASSIGN(const model::JobChange change, job_change(session));
  VARVE_ASSIGN(const WriteReport done, queue->change_job(session.context().files, target.path,
                                                         change, write_request(session, target)));
  if (session.json()) {
    print_write_report(session, target, done);
  } else if (const Json* const retried = done.detail.find("retried")) {
    session.out().print((done.dry_run ? "would retry " : "retried ") +
                        terminal::counted(*retried->as_uint64(), "job") + '\n');
  } else if (action == "unschedule") {
    if (const Json* const warning = done.detail.find("warning")) {
      session.warn_once(*warning->as_text());
    }
    session.out().print(terminal::printable(change.id) + " cancelled\n");
  } else {
    const std::string& id = *done.detail.find("job_id")->as_text();
    const std::string& state = *done.detail.find("state")->as_text();
    session.out().print(action == "add" ? id + '\n' : fmt::format("{} {}\n", id, state));
  }
  return k_done;
}

int run_job(Session& session) {
  if (const auto usage = check_job_usage(session); !usage) {
    return session.report(usage.error());
  }
  const std::string& path = session.arguments().operands[1];
  std::optional<terminal::LogRelay> relay;
  if (session.arguments().operands.front() == "serve") {
    relay.emplace(session.err());
  }
  const auto code = perform_job_action(session, path);
  return code ? *code : session.report(code.error(), path);
}

const Registration k_job({
    .name = "job",
    .group = Group::write,
    .order = 9,
    .summary = "serve, add, list, retry or cancel jobs in a tay store",
    .description =
        "`serve` owns the store until it is interrupted, runs its schedules, and lets producers "
        "and workers use it through a Unix socket, with the protocol of Tay's SDK tay-client. It "
        "prints failed runs to stderr. On SIGTERM or SIGINT it starts no more jobs and waits for "
        "the running ones; a second signal stops it at once. If a crash left an incomplete last "
        "record, it replaces the "
        "store as `salvage --replace` does, which keeps the original.\n\n"
        "`add` inserts a job and prints its id. `retry` makes a retryable or discarded job "
        "available now; with filters instead of an ID, all that match. `cancel` ends a job that "
        "has not ended, and `unschedule` a schedule. Each returns when the change is durable. "
        "While another process owns the store, they go through its socket; they exit with code 75 "
        "if it does not listen.\n\n"
        "`list`, `show` and `schedules` take no lock, and ask the server if one runs. `show` "
        "includes the traceback of the job's last error. With --json, `list` prints the lines of "
        "`varve state`; `show` and `list --long` add `last_error` to them.",
    .operands = {{"ACTION", "serve, add, list, show, retry, cancel, schedules or unschedule"},
                 {"STORE", "a tay store"},
                 {"ID", "show, retry, cancel: the job's id; unschedule: the schedule's", true}},
    .examples = {{"job add jobs --worker mail.send", "insert a job"},
                 {"job list jobs --state discarded", "show the jobs that failed every attempt"},
                 {"job serve jobs", "accept producers and workers on a socket"},
                 {"job retry jobs --error timeout --dry-run",
                  "count the jobs that would be retried"},
                 {"job schedules jobs", "show when each schedule runs next"}},
    .options =
        {{"socket", "PATH", "serve: the socket (default: where tay-client looks for it)"},
         {"socket-mode", "MODE", "serve: 600 (the default), or 660 to admit the group", 0, false,
          "600 660"},
         {"crash-counts-as-attempt", "",
          "serve: a run whose worker or server dies uses an attempt"},
         {"no-salvage", "", "serve: refuse a store with an incomplete last record"},
         {"drain", "DURATION",
          "serve: how long to wait for running jobs when stopping (default 30s)"},
         {"fair-queues", "", "serve: queues take turns, instead of the oldest job running first"},
         {"isolate-crashes", "",
          "serve: a job whose worker died runs alone, and uses an attempt if that worker dies too"},
         {"cancel-replaced-schedules", "",
          "serve: cancel a task's old schedule when an SDK declares only a new one"},
         {"legacy-defaults", "",
          "serve: give an SDK's jobs ten attempts, and its intervals a first run after one period"},
         {"metrics", "ADDR:PORT",
          "serve: serve Prometheus metrics at /metrics, and /healthz, on this address"},
         {"worker", "KEY", "add: the worker that is to run the job; retry: only its jobs"},
         {"args", "JSON", "add: the arguments, a JSON object (default {})"},
         {"queue", "KEY", "add: the queue (default `default`); list, retry: only this queue"},
         {"id", "HEX", "add: the id, so that the command can be repeated (default random)"},
         {"max-attempts", "N", "add: attempts before the job is discarded (default 10)"},
         {"timeout-ms", "DURATION",
          "add: the time limit of one attempt (default 30s; a bare number is milliseconds)"},
         {"at", "TIME", "add: do not start before TIME, such as +1h or 2026-07-04T12:00Z"},
         {"state", "STATE", "list, retry: only jobs in this state", 0, true,
          "scheduled available executing retryable completed discarded cancelled"},
         {"error", "TEXT", "retry: only jobs whose last error contains TEXT, in either case"},
         {"dry-run", "", "retry: only count the jobs that the filters select"},
         {"long", "", "list: always a table, with times and errors"},
         {"limit", "N", "list: at most N jobs"}},
    .shared = k_json_option | k_open_options,
    .run = run_job,
    .page = "docs/queue/first-job.md",
});

}  // namespace

}  // namespace varve::cli
