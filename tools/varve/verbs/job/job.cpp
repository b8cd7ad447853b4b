// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job`: serve, add, list, retry and cancel the jobs of a job store.

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <ranges>

#include "base/format.hpp"
#include "base/json/json_path.hpp"
#include "cli/exit_codes.hpp"
#include "io/text/text_file.hpp"
#include "remote/common/address.hpp"
#include "terminal/log_relay.hpp"
#include "terminal/numbers.hpp"
#include "verbs/job/job_actions.hpp"
#include "verbs/lines/text_input.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

struct JobUsage {
  std::string_view action;
  std::string_view operand;  // after the store
  std::string_view description;
};
constexpr std::array k_job_usages = {
    JobUsage{"add", "", "inserts a job and prints its id."},
    JobUsage{"list", "",
             "prints the jobs that match all filters, sorted by id. With --json it prints the "
             "lines of `varve state`, to which --long adds `last_error` and any `progress`."},
    JobUsage{"show", "ID",
             "prints a job with its progress or result, its lock, the jobs that it waits for, its "
             "last error with the "
             "traceback, and its recent attempts."},
    JobUsage{"retry", "ID",
             "makes a retryable or discarded job available now; with filters instead of an ID, all "
             "that match. A job whose function is still running after a timeout is refused. The "
             "jobs that only its failure had discarded are retried with it."},
    JobUsage{"cancel", "ID",
             "ends a job that has not ended; with filters instead of an ID, all that match. A "
             "running function continues, unless you pass --stop."},
    JobUsage{"release", "ID",
             "lets a job start that a repair or a salvage has held; with --held or other filters "
             "instead of an ID, all that match."},
    JobUsage{"policy", "QUEUE",
             "changes the given limits of a queue, and prints its policy. Without a QUEUE it "
             "prints all policies."},
    JobUsage{"pause", "QUEUE", "keeps the jobs of a queue from starting. Running jobs continue."},
    JobUsage{"resume", "QUEUE", "lets the jobs of a paused queue start again."},
    JobUsage{"schedules", "", "prints each schedule with its next due time."},
    JobUsage{"unschedule", "ID", "ends a schedule. The jobs that it has inserted stay."},
    JobUsage{"reschedule", "ID",
             "declares a schedule as a backup or another queue has it, as after a repair that has "
             "lost it. Due times that have passed get no job."},
    JobUsage{"serve", "",
             "owns the store until it is interrupted, runs its schedules, and serves varve.tasks "
             "and Tay's SDK on a Unix socket. It prints failed runs and refused jobs to stderr. On "
             "SIGTERM or SIGINT it starts no more jobs and waits for the running ones whose "
             "results would otherwise be lost; a second signal stops it at once. If a crash left "
             "an incomplete last record, it replaces the "
             "store as `salvage --replace` does, which keeps the original."},
};

// An option's help has clauses of the form "list, retry: text", separated by "; ". Returns the text
// for `action`; empty if the option does not apply to it.
std::string job_option_help(const Option& option, std::string_view action) {
  for (const auto part : std::views::split(option.help, std::string_view("; "))) {
    const std::string clause(part.begin(), part.end());
    const std::size_t colon = clause.find(": ");
    if ((' ' + clause.substr(0, colon) + ',').contains(base::format(" {},", action))) {
      return clause.substr(colon + 2);
    }
  }
  return {};
}

std::string job_action_names(std::string_view separator) {
  std::string out;
  for (const JobUsage& usage : k_job_usages) {
    out.append(out.empty() ? "" : separator).append(usage.action);
  }
  return out;
}

std::string job_description() {
  std::string out =
      "`varve job ACTION --help` describes one action. An action that changes the store returns "
      "when the change is durable. While another process owns the store, it goes through that "
      "process's socket, and exits with code 75 if there is none. The actions that only print take "
      "no lock.";
  for (const JobUsage& usage : k_job_usages) {
    out += base::format("\n\n`{}` {}", usage.action, usage.description);
  }
  return out;
}

Command job_action_help(const Command& verb, std::string_view action) {
  const JobUsage& usage = *std::ranges::find(k_job_usages, action, &JobUsage::action);
  Command out = verb;
  out.name = base::format("job {}", action);
  out.description = base::format(
      "`{}` {} `varve job --help-all` also lists the format's options, such as its budgets.",
      out.name, usage.description);
  out.operands = {{"STORE"}};
  const bool is_about_tasks = usage.operand == "QUEUE" || action.contains("schedule");
  out.page = is_about_tasks ? "docs/guide/tasks.md" : "docs/guide/queue.md";
  if (!usage.operand.empty()) {
    out.operands.push_back(
        {std::string(usage.operand), "", lists_word("retry cancel release policy", action)});
  }
  std::erase_if(out.examples,
                [&](const Example& one) { return !one.arguments.starts_with(out.name + ' '); });
  for (Option& option : out.options) {
    option.help = job_option_help(option, action);
  }
  std::erase_if(out.options, [](const Option& option) { return option.help.empty(); });
  return out;
}

std::unexpected<Error> job_usage_error(const std::string& message) {
  return usage_error(message + " (see `varve job --help`)");
}

Result<void> check_job_usage(const Session& session) {
  const std::vector<std::string>& operands = session.arguments().operands;
  const std::string& action = operands.front();
  const auto usage = std::ranges::find(k_job_usages, action, &JobUsage::action);
  if (usage == k_job_usages.end()) {
    return job_usage_error(base::format("'{}' is not one of {}", action, job_action_names(", ")));
  }
  bool has_filter = lists_word("retry cancel release", action) && session.has("held");
  for (const char* name : {"state", "queue", "worker", "error"}) {
    if (lists_word("retry cancel release", action) && session.has(name)) {
      has_filter = true;
      // An unset shell variable must not select every job.
      if (session.arguments().value(name).empty()) {
        return job_usage_error(base::format("--{} is empty", name));
      }
    }
  }
  if (!has_filter && session.has("dry-run")) {
    return job_usage_error(
        "there is no --dry-run except for job retry and cancel with filters: the outcome depends "
        "on the state "
        "of the queue at that moment, which `job show` and `job list` print");
  }
  if (has_filter && operands.size() > 2) {
    return job_usage_error("job " + action + " takes an ID or filters, not both");
  }
  const bool has_operand = operands.size() > 2 && !operands[2].empty();
  if (!has_filter && action != "policy" && usage->operand.empty() == has_operand) {
    return job_usage_error(has_operand ? "job " + action + " takes no ID"
                                       : base::format("{} is missing", usage->operand));
  }
  for (const Option& option : session.command().options) {
    if (session.has(option.name) && job_option_help(option, action).empty()) {
      if (option.value_name == "DURATION") {  // as in every verb, a malformed value comes first
        VARVE_TRY(parse_duration(option.name, session.arguments().value(option.name)));
      }
      return job_usage_error(base::format("--{} does not apply to job {}", option.name, action));
    }
  }
  if (action == "add" && !session.has("worker")) {
    return job_usage_error("--worker is missing");
  }
  if (action == "reschedule" && session.arguments().value("from").empty()) {
    return job_usage_error("--from is missing");
  }
  if (session.has("always") && !session.has("after")) {
    return job_usage_error("--always needs --after");
  }
  return {};
}

Result<std::string> job_arguments(const Session& session) {
  constexpr std::uint64_t k_max_args_text_bytes = std::uint64_t{4} << 20;
  std::string text = session.arguments().value("args");
  if (text == "-") {
    return read_text(session.context().input, "--args");
  }
  if (text.starts_with('@')) {
    return io::read_text_file(session.context().files, text.substr(1), k_max_args_text_bytes);
  }
  return text;
}

// A longer expiry is taken for a mistake, such as a number of seconds since 1970.
constexpr std::uint64_t k_timestamp_like_ms = std::uint64_t{30} * 365 * 86'400'000;

Result<void> read_expiry(const Session& session, model::JobChange& out) {
  if (const auto after = model::parse_duration_ms("expires", session.arguments().value("expires"),
                                                  std::chrono::seconds(1))) {
    if (*after >= k_timestamp_like_ms) {
      return job_usage_error(
          "--expires as a duration must be below 30 years; write a time as 2026-07-04T12:00Z");
    }
    out.expires_after_ms = *after;
    return {};
  }
  VARVE_ASSIGN(const std::int64_t time_us, session.time_us("expires"));
  out.expires_at_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(time_us, 0)) / 1000;
  return {};
}

Result<model::JobChange> job_change(const Session& session) {
  using Action = model::JobChange::Action;
  const Arguments& arguments = session.arguments();
  const std::string& action = arguments.operands.front();
  model::JobChange out;
  out.stops = arguments.has("stop");
  if (action == "release") {
    out.action = Action::release_matching;
    out.filter = job_filter(arguments);
    out.filter.id = arguments.operands.size() > 2 ? arguments.operands.back() : "";
    out.filter.held = true;
    out.only_count = arguments.has("dry-run");
    return out;
  }
  if (action == "reschedule") {
    out.action = Action::reschedule;
    out.id = arguments.operands.back();
    out.from = arguments.value("from");
    return out;
  }
  if (action != "add" && arguments.operands.size() == 2) {
    const bool cancels = action == "cancel";
    const std::string_view states = out.stops ? "scheduled available executing retryable cancelled"
                                    : cancels ? "scheduled available executing retryable"
                                              : "discarded retryable";
    out.action = cancels ? Action::cancel_matching : Action::retry_matching;
    out.filter = job_filter(arguments);
    out.only_count = arguments.has("dry-run");
    for (const std::string& state : out.filter.states) {
      if (!lists_word(states, state)) {
        return job_usage_error(cancels ? "a job that has ended cannot be cancelled"
                                       : "only discarded and retryable jobs can be retried");
      }
    }
    if (out.filter.states.empty()) {
      out.filter.states = split_words(states);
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
    VARVE_ASSIGN(out.args_json, job_arguments(session));
  }
  VARVE_TRY(arguments.read("max-attempts", parse_count, out.max_attempts));
  if (arguments.has("timeout-ms")) {
    VARVE_ASSIGN(out.timeout_ms,
                 model::parse_duration_ms("timeout-ms", arguments.value("timeout-ms"),
                                          std::chrono::milliseconds(1)));
  }
  if (arguments.has("lock")) {
    out.lock = arguments.value("lock");
  }
  out.after = arguments.values("after");
  out.always = arguments.has("always");
  if (arguments.has("expires")) {
    VARVE_TRY(read_expiry(session, out));
  }
  if (arguments.has("at")) {
    VARVE_ASSIGN(const std::int64_t time_us, session.time_us("at"));
    if (time_us < 0) {
      return job_usage_error("--at is before 1970");
    }
    out.scheduled_at_ms = static_cast<std::uint64_t>(time_us) / 1000;
    const auto a_moment_later =
        base::parse_typed_time(arguments.value("at"), session.started_us() + 1);
    out.is_time_relative = a_moment_later && a_moment_later->microseconds != time_us;
  }
  return out;
}

// There is no format to detect if a server is to create the store, or if the store is another
// user's, whose server may still admit this one.
Result<Target> job_target(Session& session, const std::string& path) {
  if (serve::is_remote(path)) {
    return usage_error("`job` needs a local queue; `varve state` lists the jobs at an address",
                       serve::shown_address(path));
  }
  const auto root = session.context().files.open_directory(path);
  const bool is_unseen = session.has("temporary") || session.has("create") ||
                         (!root && root.error().system_errno == EACCES);
  for (const Format* format : session.context().formats) {
    if (is_unseen && format->descriptor().job_queue != nullptr) {
      return target_of(session, *format, path);
    }
  }
  return locate_target(session, path);
}

Result<int> perform_job_action(Session& session, const std::string& path) {
  const std::string& action = session.arguments().operands.front();
  VARVE_ASSIGN(const Target target, job_target(session, path));
  VARVE_ASSIGN(const auto* queue, model::as_job_queue(*target.format));
  if (action == "list" || action == "show") {
    return list_jobs(session, target, *queue,
                     action == "show" ? session.arguments().operands.back() : "");
  }
  if (action == "schedules") {
    return list_schedules(session, target, *queue);
  }
  if (lists_word("policy pause resume", action)) {
    return handle_policy(session, target, *queue);
  }
  if (action == "serve") {
    return serve_jobs(session, target, *queue);
  }
  VARVE_ASSIGN(const model::JobChange change, job_change(session));
  const WriteRequest request = write_request(session, target);
  auto outcome = queue->change_job(session.context().files, target.path, change, request);
  if (!outcome && outcome.error().unit == base::k_json_syntax_unit) {
    outcome.error().message +=
        " (" + base::place_of_syntax_error(change.args_json.value_or("")) + ')';
  }
  VARVE_ASSIGN(const WriteReport done, std::move(outcome));
  const std::string changed = action == "cancel"    ? "cancelled"
                              : action == "release" ? "released"
                                                    : "retried";
  if (!change.filter.id.empty() && *done.detail.find(changed)->as_uint64() == 0) {
    return fail(ErrorCode::invalid_argument, "invalid_transition",
                "the store has no held job " + change.filter.id);
  }
  if (const Json* const warning = done.detail.find("warning");
      warning != nullptr && !session.json()) {
    session.warn_once(*warning->as_text());
  }
  if (session.json()) {
    print_write_report(session, target, done);
  } else if (const Json* const count = done.detail.find(changed)) {
    session.out().print((done.dry_run ? "would " + action : changed) + ' ' +
                        terminal::counted(*count->as_uint64(), "job") + '\n');
  } else if (action == "unschedule") {
    session.out().print(terminal::printable(change.id) + " cancelled\n");
  } else if (action == "reschedule") {
    session.out().print(terminal::printable(change.id) + " scheduled\n");
  } else {
    const std::string& id = *done.detail.find("job_id")->as_text();
    const std::string& state = *done.detail.find("state")->as_text();
    session.out().print(action == "add" ? id + '\n' : base::format("{} {}\n", id, state));
  }
  return k_done;
}

Result<int> run_job(Session& session, const std::string& action) {
  if (const auto usage = check_job_usage(session); !usage) {
    return session.report(usage.error());
  }
  const std::string& path = session.arguments().operands[1];
  std::optional<terminal::LogRelay> relay;
  if (action == "serve") {
    relay.emplace(session.err());
  }
  return session.conclude(perform_job_action(session, path), path);
}

const Registration k_job({
    .name = "job",
    .group = Group::write,
    .order = 9,
    .summary = "serve a queue; add, list, retry or cancel its jobs; limit or pause it",
    .description = job_description(),
    .operands = {{"ACTION", job_action_names(", ")},
                 {"STORE", "a tay store"},
                 {"ID", "the id of a job or a schedule, or the name of a queue", true}},
    .examples = {{"job add jobs --worker mail.send", "insert a job"},
                 {"job list jobs --state discarded", "show the jobs that failed every attempt"},
                 {"job show jobs ID", "print one job with its result or error"},
                 {"job serve jobs", "accept producers and workers on a socket"},
                 {"job retry jobs --error timeout --dry-run",
                  "count the jobs that would be retried"},
                 {"job cancel jobs --worker newsletter", "cancel all jobs of one task"},
                 {"job release jobs --held", "let all jobs start that a repair has held"},
                 {"job policy jobs hooks --rate 5/s", "start at most five jobs a second"},
                 {"job pause jobs bulk", "hold a queue back"},
                 {"job resume jobs bulk", "let it continue"},
                 {"job schedules jobs", "show when each schedule runs next"},
                 {"job unschedule jobs ID", "end a schedule"},
                 {"job reschedule jobs ID --from BACKUP", "take a lost schedule from a backup"}},
    .options =
        {{"create", "",
          "serve: as for varve.tasks, create a missing store (with a retention of 7d by default)"},
         {"socket", "PATH", "serve: the socket (default: where tay-client looks for it)"},
         {"socket-mode", "MODE", "serve: 600 (the default), or 660 to admit the group", 0, false,
          "600 660"},
         {"http", "SOCKET|ADDR:PORT",
          "serve: also serve Tay's HTTP protocol, on a Unix socket with the same mode, or on a "
          "loopback address, for the users who have access to the queue"},
         {"crash-counts-as-attempt", "",
          "serve: every run whose worker or server dies uses an attempt, and not only that of the "
          "job that is found to cause the crashes"},
         {"no-salvage", "", "serve: refuse a store with an incomplete last record"},
         {"drain", "DURATION",
          "serve: how long to wait for running jobs when stopping (default 30s, but no time for "
          "the workers of varve.tasks that can start a stand-in)"},
         {.name = "fair-queues", .help = "serve: no effect", .hidden = true},
         {.name = "isolate-crashes", .help = "serve: no effect", .hidden = true},
         {"cancel-replaced-schedules", "",
          "serve: cancel a task's old schedule when an SDK declares only a new one"},
         {"schedule-timeout", "DURATION",
          "serve: the timeout of jobs that an SDK schedules without one (default 30s)"},
         {"temporary", "ROLE",
          "serve: as varve.tasks does, make way for a permanent server, and stop when the pipe on "
          "stdin is closed (only a stand-in never creates the store)",
          0, false, "producer worker stand-in"},
         {"metrics", "ADDR:PORT",
          "serve: serve Prometheus metrics at /metrics, and /healthz, on this address"},
         {"worker", "KEY",
          "add: the task that the job runs; list, retry, cancel, release: only jobs of this task"},
         {"args", "JSON", "add: the arguments, a JSON object, @FILE, or - for stdin (default {})"},
         {"queue", "KEY",
          "add: the queue (default `default`); list, retry, cancel, release: only this queue"},
         {"id", "HEX", "add: the id, so that the command can be repeated (default random)"},
         {"max-attempts", "N", "add: attempts before the job is discarded (default 10)"},
         {"timeout-ms", "DURATION",
          "add: the time limit of one attempt, where a bare number is milliseconds (default: the "
          "timeout of a task of varve.tasks, or else 30s)"},
         {.name = "own-timeout", .help = "add: no effect", .hidden = true},
         {"at", "TIME", "add: do not start before TIME, such as +1h or 2026-07-04T12:00Z"},
         {"lock", "KEY", "add: run only while no other job with this lock runs"},
         {"expires", "DURATION|TIME",
          "add: discard the job if it has not started this long after its due time, or by TIME"},
         {"after", "ID",
          "add: start only when this job has completed, and discard the new job if that fails", 0,
          true},
         {"always", "", "add: start when the jobs of --after have ended, even if they have failed"},
         {"stop", "", "cancel: also end the process of a running job, even of a cancelled one"},
         {"state", "STATE", "list, retry, cancel, release: only jobs in this state", 0, true,
          "scheduled available executing retryable completed discarded cancelled"},
         {"error", "TEXT",
          "list, retry, cancel, release: only jobs whose last error contains TEXT, in either case"},
         {"held", "",
          "list, retry, cancel, release: only jobs that a repair or a salvage has held"},
         {"dry-run", "", "retry, cancel, release: only count the jobs that the filters select"},
         {"from", "BACKUP", "reschedule: the backup or the queue that has the schedule"},
         {"long", "", "list: all columns, with times and errors"},
         {"limit", "N", "list: at most N jobs"},
         {"newest", "", "list: the newest jobs first"},
         {"concurrency", "N", "policy: run at most N jobs at once (0 for no limit)"},
         {"rate", "N/PERIOD",
          "policy: start at most N jobs in any period, such as 5/s or 100/15m (0 for no limit)"},
         {"priority", "N", "policy: queues with a higher number run first (default 0)"},
         {"backoff", "DURATION",
          "policy: the wait after a first failure, which then doubles (0 for 1s up to 1m)"},
         {"max-backoff", "DURATION", "policy: where that doubling ends (default 1d)"},
         {"reset", "", "policy: remove the queue's limits and its pause first"}},
    .shared = k_json_option | k_open_options,
    .run = run_job,
    .page = "docs/guide/queue.md",
    .actions = job_action_names(" "),
    .action_help = job_action_help,
});

}  // namespace

}  // namespace varve::cli
