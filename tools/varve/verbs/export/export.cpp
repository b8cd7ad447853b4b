// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve export`: the log or the state in a form that other programs read.
#include "exports/export.hpp"

#include <optional>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "exports/dataset/directory.hpp"
#include "exports/export_target.hpp"
#include "model/extra_columns.hpp"
#include "model/snapshot.hpp"
#include "model/typed_tables.hpp"
#include "store/change_feed.hpp"
#include "terminal/numbers.hpp"
#include "terminal/printable_lines.hpp"
#include "verbs/output_file.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/read/table_choice.hpp"

namespace varve::cli {

namespace {

class ExportPrinter final : public exports::ExportObserver {
 public:
  ExportPrinter(Session& session, const std::string& path, std::size_t max_findings)
      : session_(session),
        findings_(session, path, max_findings),
        progress_(session.err(), session.progress_mode(), "export", path) {}

  void add(Finding finding) override { findings_.add(std::move(finding)); }
  void warn(const std::string& text) override { session_.warn_once(text); }
  void progress(std::uint64_t rows) override { progress_.update_rows(rows); }
  void staging(const std::string& path) override { staged_.emplace(path); }
  bool wants_stop() override { return SignalGuard::pending() != 0; }
  void finish() {
    progress_.finish();
    findings_.finish();
  }

 private:
  Session& session_;
  FindingPrinter findings_;
  terminal::Progress progress_;
  std::optional<RemoveWhenInterrupted> staged_;
};

Result<exports::ExportOptions> export_options(const Session& session) {
  const Arguments& arguments = session.arguments();
  const auto given = [&](const char* name) {
    return session.has(name) ? std::optional(arguments.value(name)) : std::nullopt;
  };
  exports::ExportOptions options{.to = arguments.value("to"),
                                 .output = arguments.value("output"),
                                 .force = session.has("force"),
                                 .resume = session.has("resume"),
                                 .allow_gap = session.has("allow-gap"),
                                 .columns = given("columns"),
                                 .payload = given("payload"),
                                 .int64 = given("int64"),
                                 .spreadsheet = session.has("spreadsheet"),
                                 .verbatim = session.has("verbatim"),
                                 .bom = session.has("bom"),
                                 .partition_by = given("partition-by"),
                                 .apply_deletes = session.has("apply-deletes"),
                                 .hidden_dir = arguments.value("hidden-dir"),
                                 .url = arguments.value("url"),
                                 .table = arguments.value("table"),
                                 .ca_file = arguments.value("ca-file"),
                                 .create = session.has("create"),
                                 .key = given("key")};
  if (options.output == "-") {
    options.output.clear();
  }
  VARVE_TRY(arguments.read("row-group", parse_count, options.row_group));
  VARVE_TRY(arguments.read("batch", parse_count, options.batch));
  return options;
}

int conclude_export(Session& session, const exports::ExportOptions& options,
                    const exports::ExportReport& report) {
  const std::string rows = terminal::counted(report.rows, "row");
  if (!report.complete) {
    session.message("interrupted after " + rows + "; repeat the command with --resume to continue");
    return 128 + SignalGuard::pending();
  }
  if (options.partition_by) {
    session.message("added " + rows + " to " + options.output);
    if (report.applied_deletes) {
      session.message(base::format("removed {} from {}",
                                   terminal::counted(report.deleted_rows, "deleted row"),
                                   terminal::counted(report.rewritten_files, "file")));
    }
    if (report.hidden_rows + report.returned_rows != 0) {
      session.message(base::format("hid {} and brought back {}",
                                   terminal::counted(report.hidden_rows, "row"),
                                   terminal::counted(report.returned_rows, "row")));
    }
    if (!report.hidden_dir.empty()) {
      session.message(base::format(
          "the records of hidden accounts are kept in {}; back it up, but do not publish it{}",
          report.hidden_dir,
          options.hidden_dir.empty() ? " (--hidden-dir names another place)" : ""));
    }
  } else if (report.form == "clickhouse") {
    session.message(base::format("sent {} rows to {} (requests: {})", report.rows, options.table,
                                 report.requests));
  }
  if (report.earlier_damage) {
    session.message(
        options.partition_by
            ? "an earlier run skipped damaged data, so the dataset may lack rows; repair the store "
              "and pass --force to rebuild the dataset"
            : "an earlier run skipped damaged data, so the file may lack rows");
  }
  return exit_code(report.verdict);
}

// Lines get their numbers from the view. A table needs the column, before the others.
Result<void> add_number_column(const Schema& schema, exports::ExportOptions& options) {
  if (schema.find(model::k_number_column) < 0) {
    return usage_error("--numbers applies only to the log of one store");
  }
  VARVE_ASSIGN(const std::string form, exports::export_form(options));
  if (form == "jsonl") {
    return {};
  }
  VARVE_ASSIGN(const auto chosen, exports::export_columns(options, schema));
  std::string names(model::k_number_column);
  for (const std::size_t at : chosen) {
    if (schema.fields[at].name != model::k_number_column) {
      names += "," + schema.fields[at].name;
    }
  }
  options.columns = std::move(names);
  return {};
}

// `shared`, if not null, is the version of the store that the other tables have too.
Result<int> export_table(Session& session, Target target, const std::string& table,
                         exports::ExportOptions options, model::Snapshot* shared) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  VARVE_ASSIGN(const Face face, model::choose_table(*target.format, table, target.options));
  VARVE_ASSIGN(const ScanRequest request, scan_request(session, target, face));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  if (shared != nullptr) {
    VARVE_TRY(model::share_snapshot(*view, *shared));
  }
  if (session.has("plan")) {
    VARVE_ASSIGN(const Json plan, view->plan(request));
    return print_plan(session, target.path, plan);
  }
  if (const auto* const typed = dynamic_cast<const model::ChangingTable*>(view.get())) {
    const std::string warning = store::unrecorded_warning(table, *typed->change_decoder(),
                                                          session.context().files, target.path);
    if (!warning.empty()) {
      session.warn_once(warning);
    }
  }
  if (session.has("numbers")) {
    VARVE_TRY(add_number_column(view->schema(face), options));
  }
  options.render = render_options(session, target);
  std::optional<SignalGuard> guard;
  if (options.resume && !options.partition_by) {
    guard.emplace();
  }
  ExportPrinter printer(session, target.path, limit);
  const Context& context = session.context();
  terminal::PrintableLines csv(session.out());
  output::ByteSink* const stream =
      options.to == "csv" ? static_cast<output::ByteSink*>(&csv) : &session.out();
  const auto done = exports::run_export({*target.format, *view, target.path}, request, options,
                                        stream, printer, context.files, context.environment);
  printer.finish();
  return done ? conclude_export(session, options, *done)
              : session.report(done.error().error, target.path, done.error().exit_code);
}

// Each table becomes a file or a dataset in the directory that -o names.
Result<int> export_tables(Session& session, const std::string& path,
                          exports::ExportOptions options) {
  if (options.output.empty() || exports::export_form({.output = options.output}) ||
      options.to == "clickhouse" || (options.to.empty() && !options.partition_by) ||
      session.has("face") || session.has("source-table")) {
    return usage_error(
        "several tables need --to FORM -o DIRECTORY, without --face or --source-table; "
        "`varve feed` keeps them in one database");
  }
  VARVE_ASSIGN(const std::string form, exports::export_form(options));
  if (options.resume && !options.partition_by) {
    return usage_error(
        "--resume takes one --table, because the files would be of different moments");
  }
  VARVE_ASSIGN(Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto tables,
               select_tables(session, *target.format, target.path,
                             session.arguments().values("table"), target.options));
  const std::string directory = options.output + (options.output.ends_with('/') ? "" : "/");
  const std::string ending = options.partition_by ? "" : form == "arrow" ? ".arrows" : "." + form;
  std::map<std::string, std::string> outputs;
  for (const std::string& table : tables) {
    auto unused = target.options;
    VARVE_TRY(model::choose_table(*target.format, table, unused));
    outputs[table].assign(directory).append(table).append(ending);
  }
  io::FileSystem& files = session.context().files;
  if (output::read_dataset_summary(files, directory)) {
    return usage_error(
        "this directory is the dataset of one table; move it to DIRECTORY/TABLE, and pass "
        "that DIRECTORY",
        options.output);
  }
  if (!session.has("plan")) {
    VARVE_TRY(files.make_directories(directory));
  }
  for (const auto& [table, output] : outputs) {
    const auto is_new = check_new_path(files, output);
    if (!is_new && !options.force && !options.partition_by && !session.has("plan")) {
      return report(session, is_new.error());
    }
  }
  model::Snapshot shared;
  int worst = k_done;
  for (const auto& [table, output] : outputs) {
    options.output = output;
    VARVE_ASSIGN(const int code, export_table(session, target, table, options, &shared));
    worst = std::max(worst, code);
    if (worst > exit_code(Verdict::damaged)) {
      break;
    }
  }
  return worst;
}

Result<int> export_store(Session& session, const std::string& path) {
  VARVE_ASSIGN(exports::ExportOptions options, export_options(session));
  if (session.arguments().values("table").size() > 1 ||
      model::is_table_pattern(session.arguments().value("table"))) {
    return export_tables(session, path, options);
  }
  VARVE_ASSIGN(const std::string form, exports::export_form(options));
  if (lists_word("arrow feather parquet", form) && options.output.empty() && !session.has("plan") &&
      terminal::is_terminal(session.context().output)) {
    return usage_error("binary output is not written to a terminal; use -o FILE or a pipe");
  }
  VARVE_TRY(max_findings(session));
  VARVE_ASSIGN(Target target, locate_target(session, path));
  // For ClickHouse, --table names the destination.
  const char* const table = session.has("table") && form != "clickhouse" ? "table" : "source-table";
  if (int{session.has("face")} + int{session.has("source-table")} +
          int{session.has("table") && form != "clickhouse"} >
      1) {
    return usage_error("give only one of --face, --table and --source-table");
  }
  const std::string given = session.arguments().value(session.has(table) ? table : "face", "log");
  VARVE_ASSIGN(const auto names,
               select_tables(session, *target.format, target.path, {given}, target.options));
  if (names.size() != 1) {
    return usage_error("--source-table takes one table");
  }
  return export_table(session, target, names.front(), std::move(options), nullptr);
}

const Registration k_export({
    .name = "export",
    .group = Group::read,
    .order = 8,
    .summary = "write the log or the state for other programs: JSON Lines, CSV, SQLite, Arrow, "
               "Parquet, ClickHouse",
    .description =
        "Writes the rows that pass the filters as `jsonl` (the lines of `cat` and `state`), `csv` "
        "(RFC 4180), a `sqlite` database, `arrow` (Arrow's IPC stream), `feather` (Arrow's IPC "
        "file) or `parquet`, or loads them into a ClickHouse table. Without "
        "--to, the ending of the output file selects the form. With -o the file appears only when "
        "it is complete and durable; without -o the rows go to stdout (`sqlite` needs a file). "
        "--partition-by writes a directory of Parquet files; repeating the command adds the new "
        "rows. To keep a SQLite or PostgreSQL database current, use `varve feed`.\n\n"
        "An export fails if its rows depend on damaged data or on an open gap, and leaves no file. "
        "--partial writes the intact rows, and --allow-gap passes a gap. A dataset, a ClickHouse "
        "load and --resume stop before damage or a gap (2), and before rows that were removed "
        "since "
        "the last run (66); --allow-gap lets them pass all three.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples =
        {{"export events.jss --columns seq,did,collection -o events.csv",
          "three columns of every record"},
         {"export events.jss --resume -o events.db",
          "a database; repeat the command to continue after Ctrl-C"},
         {"export events.jss -o events.parquet", "every record, with types"},
         {"export events.jss --partition-by day,collection -o lake/",
          "a Parquet dataset; repeat the command to extend it"},
         {"export events.jss --to clickhouse --url http://127.0.0.1:8123 --table events --create",
          "load a table; repeating the load is harmless"},
         {"export jobs/ --to csv --face state", "one line per job"}},
    .options =
        {{"to", "FORM", "what to write (default: by the ending of FILE)", 0, false,
          "arrow clickhouse csv feather jsonl parquet sqlite"},
         {"output", "FILE", "the new file (default and -: stdout)", 'o'},
         {"force", "", "replace a file, rebuild a dataset, or load over other rows of a table"},
         {"resume", "", "all but clickhouse: keep an interrupted export and continue it"},
         {"allow-gap", "", "pass open gaps; dataset, clickhouse, --resume: pass any missing rows"},
         {"face", "NAME", "the log (default) or the state", 0, false, "log state"},
         {"columns", "A,B...", "all but jsonl: only these columns, in this order"},
         {"spreadsheet", "", "csv: put ' before all text that begins with =, +, - or @"},
         {"verbatim", "", "csv: write the exact text, without ' before a formula"},
         {"bom", "", "csv: begin with a byte order mark, which Excel needs for accents and emoji"},
         {"row-group", "N", "parquet: minimum rows per row group (default 122880)"},
         {"partition-by", "A,B...",
          "parquet: write a Hive-style dataset, partitioned by day or by columns"},
         {"apply-deletes", "",
          "jss dataset: remove the rows of deleted records and accounts; keep a live table "
          "current; later runs remember it"},
         {"hidden-dir", "DIR",
          "dataset: keep the records of hidden accounts here "
          "(default: the dataset's path plus .hidden)"},
         {"url", "URL", "clickhouse: http://HOST:PORT of the server"},
         {"table", "TABLE",
          "a typed table such as posts, or several into the directory -o; clickhouse: the "
          "destination, [DATABASE.]TABLE",
          0, true},
         {"source-table", "TABLE", "a typed table such as posts, also for clickhouse"},
         {"create", "", "clickhouse: create the table if it does not exist"},
         {"key", "A,B...", "clickhouse: the columns that identify a row (default seq)"},
         {"batch", "N",
          "clickhouse: sequence numbers per request (default 100000); dataset: rows per commit"},
         {"partial", "", "use the intact records of a damaged store"},
         {"json", "", "also print a failure as a JSON document on stdout"},
         {"strict", "", "stop at the first fault"},
         {"plan", "", "print what would be read, and why, instead of exporting"}},
    .shared = k_json_option | k_log_options | k_payload_option | k_findings_option |
              k_open_options | k_read_progress,
    .run = export_store,
    .stdout_option = "output",
    .no_dry_run = "the store is only read; --plan shows which parts",
    .page = "docs/guide/export.md",
});

}  // namespace

}  // namespace varve::cli
