// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/export/export_follow.hpp"

#include <algorithm>
#include <thread>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "database/export_database.hpp"
#include "exports/export.hpp"
#include "http/monitor.hpp"
#include "remote/remote_http.hpp"
#include "terminal/log_relay.hpp"
#include "terminal/numbers.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/read/table_choice.hpp"
#include "verbs/service/listen_address.hpp"
#include "verbs/service/record_service.hpp"

namespace varve::cli {

namespace {

using database::DatabaseCounters;

constexpr std::string_view k_database_options =
    "follow to output url table columns lexicon prefix did partition idle-exit reconcile allow-gap "
    "containing trust-archive trust-database dry-run resync-wait metrics format threads max-memory "
    "scratch-dir "
    "max-findings progress json color";

struct DatabaseMetric {
  const char* name;
  const char* help;
  DatabaseCounters::Count DatabaseCounters::* count;
};
constexpr DatabaseMetric k_database_metrics[] = {
    {"loaded_rows_total", "Rows read from snapshots.", &DatabaseCounters::loaded},
    {"changes_total", "Changes committed.", &DatabaseCounters::changes},
    {"transactions_total", "Transactions committed.", &DatabaseCounters::transactions},
    {"rejected_total", "Changes that the database refused.", &DatabaseCounters::rejected},
    {"rejected_rows", "Changes that varve_rejected still lists, except the waiting records.",
     &DatabaseCounters::rejected_rows},
    {"waiting_rows", "Records that wait in varve_waiting for their parent.",
     &DatabaseCounters::waiting_rows},
    {"invalid_total", "Records that were stored as invalid, and that the views hide.",
     &DatabaseCounters::invalid},
    {"replaced_total", "Values in which U+0000 was replaced.", &DatabaseCounters::replaced},
    {"retries_total", "Lost connections and waits for a lock.", &DatabaseCounters::retries},
    {"gaps_total", "Places where changes may be missing.", &DatabaseCounters::gaps},
    {"loading", "1 while a snapshot is being loaded.", &DatabaseCounters::loading},
    {"open_resyncs", "Accounts whose resync may be unfinished.", &DatabaseCounters::open_resyncs},
    {"last_seq", "The seq that the database has reached.", &DatabaseCounters::last_seq}};

class DatabaseService final : public database::DatabaseObserver {
 public:
  DatabaseService(Session& session, const std::string& path, std::size_t max_findings)
      : session_(session), findings_(session, path, max_findings) {}

  void add(Finding finding) override { findings_.add(std::move(finding)); }
  void warn(const std::string& text) override { say("warning: " + text); }
  void say(const std::string& text) override {
    session_.message(text);
    session_.err().flush();
  }
  void would_remove(const std::string& table, const std::string& uri) override {
    session_.out().print(Json::object().set("table", table).set("uri", uri).text() + '\n');
  }

  Result<void> serve_metrics() {
    serve::HttpServerOptions listen;
    VARVE_TRY(read_listen_address("metrics", session_.arguments().value("metrics"), listen));
    add_database_metrics(session_, counters, metrics_);
    VARVE_ASSIGN(server_, serve::start_monitor(std::move(listen), metrics_,
                                               [this] { return counters.trouble(); }));
    say("metrics at " + server_->url() + "metrics");
    return {};
  }

  // Called at every interruption point, so the watchdog is fed while the export works or waits.
  bool wants_stop() override {
    // An exporter that is refused at its start must not have been ready.
    if (awaits_archive || counters.loading + counters.transactions + counters.retries != 0) {
      notifier.tick(++polls_);
    }
    if (counters.connected == 0) {
      transactions_before_ = counters.transactions;
    } else if (counters.transactions > transactions_before_) {
      transactions_before_ = INT64_MAX;
      if (!session_.has("idle-exit")) {
        say(base::format("the database is at seq {}; following the archive",
                         counters.last_seq.load()));
      }
    }
    const auto now = std::chrono::steady_clock::now();
    if (counters.loading != 0 && now - shown_at_ > std::chrono::seconds(10) &&
        session_.arguments().value("progress") != "never") {
      shown_at_ = now;
      say("loading: " + count(counters.loaded, "row") + " so far");
    }
    return SignalGuard::pending() != 0;
  }

  static std::string count(std::int64_t number, const char* noun) {
    return terminal::counted(static_cast<std::uint64_t>(number), noun);
  }

  DatabaseCounters counters;
  ServiceNotifier notifier;
  bool awaits_archive = false;

 private:
  Session& session_;
  FindingPrinter findings_;
  serve::Metrics metrics_;
  std::unique_ptr<serve::HttpServer> server_;
  std::uint64_t polls_ = 0;
  std::int64_t transactions_before_ = 0;  // of this connection, until it has been announced
  std::chrono::steady_clock::time_point shown_at_ = std::chrono::steady_clock::now();
};

Result<database::DatabaseOptions> database_options(const Arguments& arguments) {
  for (const auto& [name, values] : arguments.options) {
    if (!lists_word(k_database_options, name)) {
      return usage_error(
          base::format("--{} does not apply to --follow{}", name,
                       name == "active-only" ? "; read the views, such as active_posts" : ""));
    }
  }
  VARVE_ASSIGN(database::DatabaseOptions options, table_options(arguments));
  options.sqlite_path = arguments.value("output");
  options.postgres_url = arguments.value("url");
  const bool is_postgres = arguments.value("to") == "postgres" && !arguments.has("output");
  const bool is_sqlite =
      arguments.value("output", "-") != "-" && !arguments.has("url") &&
      exports::export_form({.to = arguments.value("to"), .output = options.sqlite_path})
              .value_or("") == "sqlite";
  if ((!is_postgres && !is_sqlite) || !arguments.has("table")) {
    return usage_error("--follow needs --table, and either -o FILE.db or --to postgres --url URL");
  }
  VARVE_TRY(arguments.read("idle-exit", parse_duration, options.source.idle_exit));
  return options;
}

// A service may start before its recorder has created the archive.
Result<Target> await_archive(Session& session, const std::string& path, DatabaseService& service) {
  constexpr int k_not_found = 66;
  for (;; base::interruption_point()) {
    auto target = locate_target(session, path);
    if (target || exit_code(target.error()) != k_not_found || session.has("idle-exit") ||
        session.has("dry-run")) {
      return target;
    }
    if (!std::exchange(service.awaits_archive, true)) {
      service.say("waiting for an archive at " + path);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

}  // namespace

Result<database::DatabaseOptions> table_options(const Arguments& arguments) {
  database::DatabaseOptions options;
  options.choice = table_choice(arguments);
  options.prefix = arguments.value("prefix");
  options.reconcile = arguments.has("reconcile");
  options.dry_run = arguments.has("dry-run");
  options.counts_lists = arguments.has("metrics");
  options.trust = arguments.has("trust-archive")    ? database::Trust::archive
                  : arguments.has("trust-database") ? database::Trust::database
                                                    : database::Trust::neither;
  if (arguments.has("trust-archive") && arguments.has("trust-database")) {
    return usage_error("pass either --trust-archive or --trust-database");
  }
  if (options.dry_run && !options.reconcile) {
    return usage_error("--dry-run needs --reconcile");
  }
  options.containing = arguments.values("containing");
  options.source.allow_gap = arguments.has("allow-gap");
  VARVE_TRY(arguments.read("resync-wait", parse_duration, options.resync_wait));
  return options;
}

void add_database_metrics(const Session& session, const DatabaseCounters& counters,
                          serve::Metrics& metrics) {
  for (const DatabaseMetric& metric : k_database_metrics) {
    metrics.add({std::string("varve_export_") + metric.name, metric.help,
                 [&counters, metric] { return static_cast<double>(counters.*metric.count); },
                 std::string_view(metric.name).ends_with("_total")});
  }
  metrics.add({"varve_export_healthy", "1 while /healthz answers 200.",
               [&counters] { return *counters.trouble() == '\0' ? 1.0 : 0.0; }});
  metrics.add(
      {"varve_export_lag_seconds", "The age of the last committed event; 0 without one.", [&] {
         const auto last_us = static_cast<double>(counters.last_time_us);
         const auto now_us = static_cast<double>(session.context().environment.now_us());
         return last_us == 0 ? 0 : std::max(0.0, (now_us - last_us) / 1e6);
       }});
}

std::string database_summary(const DatabaseCounters& counters) {
  std::string rejected;
  if (counters.still_rejected() != 0) {
    rejected = base::format(", less {} rejected", counters.still_rejected());
  }
  if (counters.waiting != 0) {
    rejected += base::format(
        ", of which {} in varve_waiting for a parent",
        counters.waiting == 1 ? "1 waits" : base::format("{} wait", counters.waiting.load()));
  }
  return base::format("loaded {} and applied {}{}; the database is at seq {}",
                      DatabaseService::count(counters.loaded, "row"),
                      DatabaseService::count(counters.changes, "change"), rejected,
                      counters.last_seq.load());
}

Result<int> follow_into_database(Session& session, const std::string& path) {
  VARVE_ASSIGN(database::DatabaseOptions options, database_options(session.arguments()));
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  if (serve::is_remote(path)) {
    return usage_error("--follow needs a local archive; keep one with `varve record`");
  }
  const terminal::LogRelay relay(session.err());
  const SignalGuard guard;
  DatabaseService service(session, path, limit);
  if (session.has("metrics")) {
    VARVE_TRY(service.serve_metrics());
  }
  const DatabaseCounters& counters = service.counters;
  try {
    const base::InterruptScope scope([&] { return service.wants_stop(); });
    VARVE_ASSIGN(const Target target, await_archive(session, path, service));
    options.source.path = target.path;
    options.source.open = open_options(target);
    VARVE_ASSIGN(options.choice.tables,
                 select_tables(session, *target.format, target.path, options.choice.tables,
                               options.source.open.options));
    VARVE_ASSIGN(options.source.scan, scan_request(session, target, Face::log));
    VARVE_ASSIGN(const Verdict verdict,
                 database::keep_database(*target.format, session.context().files, options, service,
                                         service.counters));
    if (options.dry_run) {
      service.say("this was a dry run; nothing was changed");
      return exit_code(verdict);
    }
    service.say(database_summary(counters));
    return exit_code(counters.still_rejected() != 0 ? Verdict::damaged : verdict);
  } catch (const base::Interrupted&) {
    service.notifier.stopping();
    service.say("stopped; the same command continues from the last commit");
    return 0;
  }
}

}  // namespace varve::cli
