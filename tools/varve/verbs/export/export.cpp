// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve export`: the log or the state in a form that other programs read.
#include "cli/exit_codes.hpp"
#include "verbs/export/export_run.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

Result<int> export_store(Session& session, const std::string& path) {
  const ExportTarget* to = find_export_target(session.arguments().value("to"));
  if (to == nullptr) {
    return fail(ErrorCode::invalid_argument, "usage",
                "export: --to is required; choose one of " + export_target_names(", "));
  }
  if (session.has("spreadsheet") && to->name != "csv") {
    return fail(ErrorCode::invalid_argument, "usage", "--spreadsheet applies only to --to csv");
  }
  if (lists_word("arrow parquet", to->name) && !session.has("output") && !session.has("plan") &&
      terminal::is_terminal(session.context().output)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "binary output is not written to a terminal; use -o FILE or a pipe");
  }
  const Face face = session.arguments().value("face") == "state" ? Face::state : Face::log;
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const ScanRequest request, scan_request(session, target, face));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  if (session.has("plan")) {
    VARVE_ASSIGN(const Json plan, view->plan(request));
    session.print_json(plan);
    return k_done;
  }
  return run_export({session, target, *view, face, session.out()}, *to, request);
}

int run_verb(Session& session) {
  const std::string& path = session.arguments().operands.front();
  const auto code = export_store(session, path);
  return code ? *code : session.report(code.error(), path);
}

const Registration k_export({
    .name = "export",
    .group = Group::read,
    .order = 8,
    .summary = "write the log or the state for other programs: JSON Lines, CSV, SQLite, Arrow, "
               "Parquet, ClickHouse",
    .description =
        "Writes the rows that match the filters as `jsonl` (the lines of `cat` and `state`), "
        "as `csv` (RFC 4180, one column per field), as a `sqlite` database, as `arrow` (Arrow's "
        "IPC "
        "stream) or as `parquet` "
        "(by DuckDB's library, which scripts/with-duckdb installs), or sends them to a "
        "table of ClickHouse; see docs/export.md. With -o "
        "the file appears only when it is complete and durable; "
        "without it the rows go to stdout (`sqlite` needs a file).\n\n"
        "Damage does not stop the export: intact rows are written, gaps are reported on stderr, "
        "and "
        "the exit code is 2.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples =
        {{"export events.jss --to csv --columns seq,did,collection -o events.csv",
          "three columns of every record"},
         {"export events.jss --to sqlite --resume -o events.db",
          "a database; repeat the command to resume"},
         {"export events.jss --to parquet -o events.parquet", "every record, typed"},
         {"export events.jss --to clickhouse --url http://127.0.0.1:8123 --table events --create",
          "load a table; safe to repeat"},
         {"export jobs/ --to csv --face state", "one line per job"}},
    .options = {{"to", "FORM", "what to write", 0, false,
                 "arrow clickhouse csv jsonl parquet sqlite"},
                {"output", "FILE", "the new file; without it stdout", 'o', false, "", false, true},
                {"force", "", "replace an existing file"},
                {"resume", "",
                 "all but clickhouse: keep partial output when interrupted, and resume from it"},
                {"face", "NAME", "export the log (default) or the state", 0, false, "log state"},
                {"columns", "A,B...", "all but jsonl: these columns only, in this order"},
                {"spreadsheet", "", "csv: put ' before text that would be run as a formula"},
                {"row-group", "N", "parquet: minimum rows per row group (default 122880)"},
                {"url", "URL", "clickhouse: http://HOST:PORT of the server"},
                {"table", "TABLE", "clickhouse: the table, DATABASE.TABLE or TABLE"},
                {"create", "", "clickhouse: create the table if it does not exist"},
                {"key", "A,B...", "clickhouse: the columns that identify a row (default seq)"},
                {"batch", "N", "clickhouse: sequence numbers per request (default 100000)"},
                {"partial", "", "state: use the intact records of a damaged log"},
                {"strict", "", "stop at the first fault"},
                {"plan", "", "print the read plan instead of the rows"}},
    .shared = k_json_option | k_log_options | k_payload_option | k_findings_option |
              k_open_options | k_progress_option,
    .run = run_verb,
});

}  // namespace

}  // namespace varve::cli
