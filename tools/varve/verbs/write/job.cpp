// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job`: serve, add, list, retry and cancel the jobs of a job store.
#include <fmt/format.h>

#include <array>
#include <optional>
#include <ranges>

#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "model/job_queue_format.hpp"
#include "terminal/log_relay.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

struct JobUsage {
  std::string_view action;
  std::string_view options;  // those of this command's own that apply
  bool needs_id;
};
constexpr std::array k_job_usages = {
    JobUsage{"serve", "socket socket-mode crash-counts-as-attempt no-salvage", false},
    JobUsage{"add", "worker args queue id max-attempts timeout-ms at", false},
    JobUsage{"list", "queue state limit", false},
    JobUsage{"retry", "", true},
    JobUsage{"cancel", "", true},
};

std::unexpected<Error> job_usage_error(const std::string& message) {
  return fail(ErrorCode::invalid_argument, "usage", message + " (see `varve job --help`)");
}

Result<void> check_job_usage(const Session& session) {
  const std::vector<std::string>& operands = session.arguments().operands;
  const std::string& action = operands.front();
  const auto usage = std::ranges::find(k_job_usages, action, &JobUsage::action);
  if (usage == k_job_usages.end()) {
    return job_usage_error(fmt::format("'{}' is not serve, add, list, retry or cancel", action));
  }
  if (usage->needs_id != (operands.size() > 2)) {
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
  if (action != "add") {
    out.action = action == "retry" ? Action::retry : Action::cancel;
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
    VARVE_ASSIGN(out.timeout_ms, parse_count("timeout-ms", arguments.value("timeout-ms")));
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

// Collects the rows of the state as a table for people.
class JobTableSink final : public BatchSink {
 public:
  static constexpr std::array<std::string_view, 6> k_columns = {
      "job_id", "state", "attempt", "queue_key", "worker_key", "args_json"};

  explicit JobTableSink(const Schema& schema)
      : schema_(schema), table_(std::vector(k_columns.size(), terminal::Table::Align::left)) {
    table_.add({"id", "state", "attempt", "queue", "worker", "args"});
  }

  Result<bool> consume(Batch batch) override {
    for (std::size_t row = 0; row < batch.rows; ++row) {
      std::vector<std::string> cells;
      for (const std::string_view name : k_columns) {
        const Column& column = batch.columns[static_cast<std::size_t>(schema_.find(name))];
        cells.push_back(name == "attempt" ? std::to_string(column.value<std::uint32_t>(row))
                                          : terminal::printable(column.bytes(row)));
      }
      table_.add(std::move(cells));
    }
    return true;
  }

  // One line per job, however long.
  std::string text() const { return table_.text(std::size_t{1} << 30); }

 private:
  const Schema& schema_;
  terminal::Table table_;
};

Result<int> list_jobs(Session& session, Target target) {
  for (const char* name : {"state", "queue"}) {
    for (const std::string& value : session.arguments().values(name)) {
      target.predicate.terms.push_back({name, value});
    }
  }
  VARVE_ASSIGN(ScanRequest request, scan_request(session, target, Face::state));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  if (session.json()) {
    return print_rows(session, target, *view, request);
  }
  request.columns.assign(JobTableSink::k_columns.begin(), JobTableSink::k_columns.end());
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  JobTableSink sink(view->schema(Face::state));
  FindingPrinter findings(session, target.path, limit);
  const auto summary = view->scan(request, sink, findings);
  findings.finish();
  if (!summary) {
    return std::unexpected(summary.error());
  }
  session.out().print(sink.text());
  return exit_code(summary->verdict);
}

Result<int> serve_jobs(Session& session, const Target& target, const model::JobQueueFormat& queue) {
  model::JobService service;
  service.socket_path = session.arguments().value("socket");
  service.socket_mode = session.arguments().value("socket-mode") == "660" ? 0660 : 0600;
  service.crash_counts_as_attempt = session.has("crash-counts-as-attempt");
  service.salvage_torn_tail = !session.has("no-salvage");
  service.log = [&](std::string_view sentence) {
    std::string lines;
    for (const auto line : std::views::split(sentence, '\n')) {
      if (!line.empty()) {
        lines += lines.empty() ? "varve: " : "  ";
        lines += terminal::printable(std::string_view(line.begin(), line.end())) + '\n';
      }
    }
    session.err().print(lines);
    session.err().flush();
  };
  service.listening = [&](const std::string& socket_path) {
    if (session.json()) {
      WriteReport report;
      report.detail.set("socket", socket_path);
      print_write_report(session, target, report);
    } else {
      session.out().print(fmt::format("serving {} on {}\n", terminal::printable(target.path),
                                      terminal::printable(socket_path)));
    }
    session.out().flush();
  };
  const SignalGuard signals;
  service.stop = [] { return SignalGuard::pending() != 0; };
  VARVE_TRY(queue.serve_jobs(session.context().files, target.path, service,
                             write_request(session, target)));
  return k_done;
}

Result<int> perform_job_action(Session& session, const std::string& path) {
  const std::string& action = session.arguments().operands.front();
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto* queue, model::as_job_queue(*target.format));
  if (action == "list") {
    return list_jobs(session, target);
  }
  if (action == "serve") {
    return serve_jobs(session, target, *queue);
  }
  VARVE_ASSIGN(const model::JobChange change, job_change(session));
  VARVE_ASSIGN(const WriteReport done, queue->change_job(session.context().files, target.path,
                                                         change, write_request(session, target)));
  if (session.json()) {
    print_write_report(session, target, done);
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
        "prints failed runs to stderr. If a crash left an incomplete last record, it replaces the "
        "store as `salvage --replace` does, which keeps the original.\n\n"
        "`add` inserts a job and prints its id. `retry` makes a retryable or discarded job "
        "available now. `cancel` ends a job that has not ended. Each computes the job's revision "
        "and returns when the change is durable. While another process owns the store, these "
        "three go through its socket; they exit with code 75 if it does not listen.\n\n"
        "`list` takes no lock. With --json it prints the lines of `varve state`.",
    .operands = {{"ACTION", "serve, add, list, retry or cancel"},
                 {"STORE", "a tay store"},
                 {"ID", "retry, cancel: the job's id", true}},
    .examples = {{"job add jobs --worker mail.send", "insert a job"},
                 {"job list jobs --state discarded", "show the jobs that failed every attempt"}},
    .options = {{"socket", "PATH", "serve: the socket (default: where tay-client looks for it)"},
                {"socket-mode", "MODE", "serve: 600 (the default), or 660 to admit the group", 0,
                 false, "600 660"},
                {"crash-counts-as-attempt", "",
                 "serve: a run whose worker or server dies uses an attempt"},
                {"no-salvage", "", "serve: refuse a store with an incomplete last record"},
                {"worker", "KEY", "add: the worker that is to run the job"},
                {"args", "JSON", "add: the arguments, a JSON object (default {})"},
                {"queue", "KEY", "add: the queue (default `default`); list: only this queue"},
                {"id", "HEX", "add: the id, so that the command can be repeated (default random)"},
                {"max-attempts", "N", "add: attempts before the job is discarded (default 10)"},
                {"timeout-ms", "MS", "add: the time limit of one attempt (default 30000)"},
                {"at", "TIME", "add: do not start before TIME, such as +1h or 2026-07-04T12:00Z"},
                {"state", "STATE", "list: only jobs in this state", 0, true,
                 "scheduled available executing retryable completed discarded cancelled"},
                {"limit", "N", "list: at most N jobs"}},
    .shared = k_json_option | k_open_options,
    .run = run_job,
});

}  // namespace

}  // namespace varve::cli
