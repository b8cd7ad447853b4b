// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve feed`: an application's database that follows a Jetstream server.
#include "feed/feed.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "cli/open.hpp"
#include "cli/remote_session.hpp"
#include "database/interface/labelers.hpp"
#include "feed/label_keeper.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"
#include "record/record_world.hpp"
#include "remote/remote_view.hpp"
#include "terminal/numbers.hpp"
#include "verbs/network/database_status.hpp"
#include "verbs/network/record_options.hpp"
#include "verbs/network/record_status.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/read/table_choice.hpp"
#include "verbs/service/record_service.hpp"

namespace varve::cli {

namespace {

using feed::FeedCounters;

// Prints the exporter's messages between the recorder's, and adds it to the status.
class FeedStatus final : public database::DatabaseObserver, private RecordStatus::Companion {
 public:
  FeedStatus(Session& session, const std::string& archive, const FeedCounters& counters)
      : session_(session),
        counters_(counters),
        findings_(session, archive, k_max_printed_findings),
        status_(session, archive, counters.record, this) {}

  RecordStatus& status() { return status_; }

  void add(Finding finding) override {
    status_.print([&] { findings_.add(std::move(finding)); });
  }
  void warn(const std::string& text) override { say("warning: " + text); }
  void say(const std::string& text) override { status_.say(text); }

 private:
  static constexpr std::size_t k_max_printed_findings = 10'000;

  std::string_view problem() const override {
    const std::string_view trouble = counters_.database.trouble();
    return trouble.empty() && counters_.lexicon_fault != 0
               ? "the lexicons are not usable, so the stored ones apply"
               : trouble;
  }

  // 0 stands for no time.
  double seconds_since(std::int64_t time_us) const {
    const auto age_us = static_cast<double>(session_.context().environment.now_us() - time_us);
    return time_us == 0 ? 0 : std::max(0.0, age_us / 1e6);
  }

  void add_metrics(serve::Metrics& metrics) const override {
    add_database_metrics(session_, counters_.database, metrics);
    const auto add = [&](const char* name, const char* help, const FeedCounters::Count& count) {
      metrics.add({name, help, [&count] { return static_cast<double>(count.load()); },
                   std::string_view(name).ends_with("_total")});
    };
    add("varve_feed_open_gaps", "Times whose events the database or the archive still lacks.",
        counters_.open_gaps);
    add("varve_feed_repairs_total", "Repairs and replacements of the archive.", counters_.repairs);
    metrics.add({"varve_feed_oldest_change_seconds",
                 "The age of the oldest row of varve_changes; 0 without one.",
                 [this] { return seconds_since(counters_.database.oldest_change_us); }});
    metrics.add({"varve_feed_label_lag_seconds",
                 "How far the slowest labeler's stream is behind; 0 while all are current.",
                 [this] { return seconds_since(counters_.labels_behind_since_us); }});
    metrics.add({"varve_feed_healthy", "1 while /healthz answers 200.",
                 [this] { return status_.problem().empty() ? 1.0 : 0.0; }});
  }

  std::string text() const override {
    const database::DatabaseCounters& database = counters_.database;
    const std::uint64_t gaps = counters_.open_gaps;
    return base::format(
        "; database {}{}",
        database.loading != 0         ? base::format("loading, {} rows", database.loaded.load())
        : *database.trouble() != '\0' ? "waiting"
                                      : base::format("at seq {}", database.last_seq.load()),
        gaps != 0 ? ", " + terminal::counted(gaps, "open gap") : "");
  }

  void add_to(Json& progress) const override {
    progress.set("database_seq", counters_.database.last_seq.load())
        .set("open_gaps", counters_.open_gaps.load());
  }

  Session& session_;
  const FeedCounters& counters_;
  FindingPrinter findings_;
  RecordStatus status_;  // last, because its server calls the others
};

// The options that say what the tables contain.
Result<database::DatabaseOptions> table_options(const Arguments& arguments) {
  database::DatabaseOptions options;
  options.choice = table_choice(arguments);
  options.prefix = arguments.value("prefix");
  options.reconcile = arguments.has("reconcile");
  options.counts_lists = arguments.has("metrics");
  options.trust = arguments.has("trust-archive")    ? database::Trust::archive
                  : arguments.has("trust-database") ? database::Trust::database
                                                    : database::Trust::neither;
  if (arguments.has("trust-archive") && arguments.has("trust-database")) {
    return usage_error("pass either --trust-archive or --trust-database");
  }
  options.containing = arguments.values("containing");
  VARVE_TRY(arguments.read("resync-wait", parse_duration, options.resync_wait));
  return options;
}

Result<void> read_destination(const Session& session, feed::FeedOptions& options) {
  const std::string output = session.arguments().value("output");
  const bool is_postgres = output.starts_with("postgresql://") || output.starts_with("postgres://");
  if (output.empty() || (output.contains("://") && !is_postgres)) {
    return usage_error("pass -o with a SQLite file, or with an address such as postgresql:///app");
  }
  (is_postgres ? options.database.postgres_url : options.database.sqlite_path) = output;
  options.has_default_archive = !session.has("archive");
  if (is_postgres && options.has_default_archive) {
    return usage_error("PostgreSQL needs --archive DIRECTORY, where the events are kept");
  }
  options.archive = session.arguments().value("archive", output + ".archive");
  if (options.archive.contains("://")) {
    return usage_error("--archive must be a local directory",
                       serve::shown_address(options.archive));
  }
  VARVE_TRY(check_archive_place(session, options.archive));
  return is_postgres ? Result<void>() : keep_out_of_stores(session, output);
}

Result<feed::AskedSettings> asked_settings(const Session& session,
                                           const serve::RecordOptions& record) {
  feed::AskedSettings asked{.narrows = session.has("narrow"),
                            .all_accounts = session.has("all-accounts")};
  if (session.has("keep")) {
    asked.keep = record.keep;
  }
  if (session.has("compact-every")) {
    asked.compact_every = record.compact_every.value_or(std::chrono::microseconds(0));
  }
  if (session.has("index") && session.has("no-index")) {
    return usage_error("pass either --index or --no-index");
  }
  if (session.has("index") || session.has("no-index")) {
    asked.index = session.has("index");
  }
  for (std::string& name : session.arguments().values("collection")) {
    asked.collections.names.insert(std::move(name));
  }
  return asked;
}

Result<feed::FeedOptions> feed_options(const Session& session) {
  feed::FeedOptions options;
  options.urls = session.arguments().operands;
  VARVE_ASSIGN(options.record, record_options(session));
  options.accepts_gaps = session.has("accept-gaps");
  if (options.accepts_gaps && !options.record.catch_up) {
    return usage_error(
        "--accept-gaps needs --catch-up, because a service would hide all later gaps");
  }
  options.is_app = session.has("app");
  VARVE_ASSIGN(const serve::AccountOptions hosts, account_options(session));
  if (options.record.history || options.is_app) {
    options.record.accounts = hosts;
    options.record.accounts->handle_resolver = session.arguments().value("handle-resolver");
  }
  if (session.has("handle-resolver") && !options.is_app) {
    return usage_error("--handle-resolver needs --app");
  }
  if (session.has("also-valid") && !options.is_app) {
    return usage_error("--also-valid needs --app");
  }
  VARVE_ASSIGN(options.asked, asked_settings(session, options.record));
  VARVE_ASSIGN(options.remote, serve::remote_options(credential_options(session)));
  VARVE_ASSIGN(options.database, table_options(session.arguments()));
  options.database.keeps_changes = session.has("changes");
  std::vector<std::string> labelers = session.arguments().values("labeler");
  for (const std::string& did : session.arguments().values("drop-labeler")) {
    labelers.push_back(database::k_dropped_labeler + did);
  }
  VARVE_TRY(feed::choose_labels(options, labelers, hosts));
  VARVE_TRY(read_destination(session, options));
  VARVE_ASSIGN(const Format* const format, archive_format(session));
  VARVE_ASSIGN(const Target target, target_of(session, *format, options.archive));
  options.database.source.open = open_options(target);
  if (options.is_app) {
    options.database.source.open.options["lexicon"] =
        base::join(session.arguments().values("app"), {&model::k_value_separator, 1});
  }
  if (session.has("also-valid")) {
    options.database.source.open.options[model::k_also_valid_option] =
        base::join(session.arguments().values("also-valid"), {&model::k_value_separator, 1});
  }
  VARVE_ASSIGN(options.database.source.scan, scan_request(session, target, Face::log));
  return options;
}

Json feed_report(const FeedCounters& counters, const std::string& url, const std::string& archive) {
  const database::DatabaseCounters& database = counters.database;
  Json report = Json::object();
  report.set("schema", "varve.feed/1")
      .set("record", counters.record.to_json(url, archive))
      .set("loaded", database.loaded.load())
      .set("changes", database.changes.load())
      .set("rejected", database.still_rejected())
      .set("database_seq", database.last_seq.load())
      .set("repairs", counters.repairs.load())
      .set("open_gaps", counters.open_gaps.load())
      .set("failed_authors", counters.failed_authors.load())
      .set("failed_labelers", counters.failed_labelers.load());
  return report;
}

Result<int> keep_feed(Session& session) {
  VARVE_ASSIGN(feed::FeedOptions options, feed_options(session));
  const std::string url = options.urls.front();
  const std::string archive = options.archive;
  const SignalGuard guard;
  FeedCounters counters;
  FeedStatus printer(session, archive, counters);
  RecordStatus& status = printer.status();
  VARVE_TRY(status.serve_metrics_if_asked());
  options.remote.interrupted = [] { return SignalGuard::pending() != 0; };
  options.record.notify = [&](const std::string& message) { status.say(message); };
  ServiceNotifier service;
  options.record.tick = [&] {
    status.tick();
    // A feed that is refused at its start must not have been ready.
    const database::DatabaseCounters& database = counters.database;
    const serve::RecordCounters& record = counters.record;
    if (database.loading + database.transactions + database.retries != 0 ||
        counters.repairing + record.durable + record.caught_up + record.retries +
                record.disk_full !=
            0) {
      service.tick(counters.heartbeat);
    }
  };
  std::optional<ReloadSignal> reload;
  if (!options.record.did_file.empty()) {
    reload.emplace();
    options.record.reload = ReloadSignal::take;
  }
  serve::RecordWorld world(session.context().files, session.context().environment);
  const Result<void> outcome = feed::run(world, std::move(options), printer, counters);
  service.stopping();
  for (const std::string& warning : counters.database.invalid_report.take_all()) {
    printer.warn(warning);
  }
  status.clear_line();
  VARVE_TRY(Result<void>(outcome));
  if (counters.failed_authors != 0) {
    status.say(base::format(
        "warning: could not look up {}, because a service failed or refused; the next run tries "
        "again",
        terminal::counted(counters.failed_authors, "author")));
  }
  if (session.json()) {
    session.print_json(feed_report(counters, url, archive));
  } else {
    session.message(record_summary(counters.record, archive));
    session.message(
        database_summary(counters.database) +
        (counters.open_gaps != 0 ? "; " + terminal::counted(counters.open_gaps, "open gap") : ""));
  }
  if (SignalGuard::pending() != 0) {
    return k_done;  // a service that is told to stop has done nothing wrong
  }
  if (counters.record.rejected != 0 || counters.database.still_rejected() != 0) {
    return exit_code(Verdict::damaged);
  }
  const bool has_given_up = session.has("accept-gaps") && counters.open_gaps == 0;
  const bool lacks_accounts = counters.record.failed_accounts != 0 && !has_given_up;
  return lacks_accounts || counters.failed_labelers != 0 ? k_accounts_missing : k_done;
}

std::vector<Option> options_of_feed() {
  std::vector<Option> options{
      {"output", "DATABASE", "a SQLite file, or a PostgreSQL address such as postgresql:///app",
       'o'},
      {"app", "DIR",
       "an application's lexicons: a table of validated records for each of its own types, with "
       "their history and authors",
       0, true},
      {"also-valid", "DIR",
       "--app: another version of the lexicons; the records that it accepts are valid too", 0,
       true},
      {"table", "TABLE",
       "a table such as posts, its NSID, NAME=NSID, or a pattern such as org.example.* (default: "
       "*, the tables of --app)",
       0, true},
      {"columns", "A,B...", "the tables' columns; * stands for the default ones"},
      {"containing", "TEXT", "keep only rows whose text has this, ignoring case", 0, true},
      {"changes", "",
       "list each change of the views in the table varve_changes, until you drop that table"},
      {"labeler", "DID|none|default",
       "also hide what this moderation service takes down; none: not even Bluesky's, which is the "
       "default for its own tables (stored)",
       0, true},
      {"drop-labeler", "DID",
       "stop following a service that --labeler has named, and lift its bans", 0, true},
      {"prefix", "TEXT", "put this before the name of every table and view"},
      {"archive", "DIR", "the archive (default: the SQLite file's path plus .archive)"},
      {"keep", "DURATION|SIZE",
       "remove the archive's oldest segments beyond this age or size, or keep `all` (stored; at "
       "first 7d, or all with a history)",
       0, true},
      {"compact-every", "DURATION",
       "remove deleted and replaced records this often, or `never` (stored; at first 6h)"},
      {"collection", "NSID", "also record this collection; NSID.* is a prefix (stored)", 0, true},
      {"narrow", "", "stop recording the collections and accounts that this command does not name"},
      {"all-accounts", "", "record all accounts from now on, although the archive had a list"},
      {"history", "",
       "ask the accounts' own servers for their earlier records, and for those of a gap"},
      {"refetch", "DID|all",
       "with a history: ask for this account's records again, and apply the differences", 0, true},
      {"handle-resolver", "URL",
       "--app: the service that confirms an author's handle (default: Bluesky's)"},
      {"index", "", "index the sealed segments again, after --no-index (stored)"},
      {"no-index", "", "do not index the sealed segments; queries are then slower (stored)"},
      {"catch-up", "", "stop once the database has caught up with the server"},
      {"accept-gaps", "", "--catch-up: try each open gap once more, and then stop listing it"},
      {"resync-wait", "DURATION",
       "a resync has ended after this long without a record (default 5m)"},
      {"reconcile", "",
       "first make the tables agree with the archive, as after a change of --containing; this "
       "brings back the rows that you have deleted"},
      {"trust-archive", "", "load even if the archive lost changes that the database has"},
      {"trust-database", "", "when loading, keep the changes that the archive has lost"},
      {"max-memory", "SIZE", "the memory for loading a table from the archive (default 1G)"}};
  for (Option& option : recorder_options()) {
    if (lists_word("from did-file seal-size seal-age zstd-dictionary switch-source timeout metrics "
                   "idle-exit threads api-key-file ca-file plc relay trust-host max-accounts",
                   option.name)) {
      options.push_back(std::move(option));
    }
  }
  return options;
}

const Registration k_feed({
    .name = "feed",
    .group = Group::write,
    .order = 8,
    .summary = "keep a SQLite or PostgreSQL database current from Jetstream servers",
    .description =
        "Records the events that the tables need into an archive, and applies them to the "
        "database, until SIGINT or SIGTERM. Each run continues where the last one stopped.\n\n"
        "After a crash, damage or an outage, it repairs the archive and fetches the missing time "
        "again, with --history also from the accounts' own servers. What no server has stays "
        "listed in the table varve_gaps. The archive stores its "
        "retention and its filter, and they shrink only by --keep and --narrow.",
    .operands = {{"URL", "a server, http(s)://HOST[:PORT], or its stream, ws(s)://...", false,
                  true}},
    .examples = {{"feed http://127.0.0.1:8480 --table posts --table likes -o app.db",
                  "two tables in SQLite, from now on"},
                 {"feed http://127.0.0.1:8480 --app lexicons/ -o postgresql:///app --archive feed",
                  "your own record types in PostgreSQL"}},
    .options = options_of_feed(),
    .shared = k_json_option | k_progress_option,
    .run = [](Session& session, const std::string&) { return run_as_recorder(session, keep_feed); },
    .no_dry_run = "what it writes depends on events that have not arrived yet; try --catch-up with "
                  "a new database",
    .page = "docs/guide/feed.md",
});

}  // namespace

}  // namespace varve::cli
