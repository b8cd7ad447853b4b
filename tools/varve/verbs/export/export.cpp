// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve export`: the log or the state in a form that other programs read.
#include <algorithm>
#include <cctype>
#include <utility>

#include "cli/exit_codes.hpp"
#include "verbs/export/export_parquet.hpp"
#include "verbs/export/export_run.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

// The value of --to, or else the form that the other options imply; empty if there is none.
std::string requested_form(const Session& session) {
  if (session.has("to")) {
    return session.arguments().value("to");
  }
  if (session.has("partition-by")) {
    return "parquet";
  }
  constexpr std::pair<std::string_view, const char*> k_endings[] = {
      {".arrow", "feather"},   {".arrows", "arrow"},  {".csv", "csv"},      {".db", "sqlite"},
      {".feather", "feather"}, {".jsonl", "jsonl"},   {".ndjson", "jsonl"}, {".parquet", "parquet"},
      {".sqlite", "sqlite"},   {".sqlite3", "sqlite"}};
  std::string path = session.arguments().value("output");
  std::ranges::transform(path, path.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  for (const auto& [ending, form] : k_endings) {
    if (path.ends_with(ending)) {
      return form;
    }
  }
  return {};
}

Result<int> export_store(Session& session, const std::string& path) {
  const ExportTarget* to = find_export_target(requested_form(session));
  if (to == nullptr) {
    return fail(ErrorCode::invalid_argument, "usage",
                "export: pass --to with one of " + export_target_names(", ") +
                    "; or -o FILE with an ending such as .parquet or .csv");
  }
  if (session.has("partition-by") && to->name != "parquet") {
    return fail(ErrorCode::invalid_argument, "usage",
                "--partition-by applies only to --to parquet");
  }
  if (session.has("spreadsheet") && to->name != "csv") {
    return fail(ErrorCode::invalid_argument, "usage", "--spreadsheet applies only to --to csv");
  }
  if (lists_word("arrow feather parquet", to->name) && !session.has("output") &&
      !session.has("plan") && terminal::is_terminal(session.context().output)) {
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
  const ExportJob job{session, target, *view, face, session.out()};
  return session.has("partition-by") ? export_dataset(job, request) : run_export(job, *to, request);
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
        "Writes the rows that pass the filters as `jsonl` (the lines of `cat` and `state`), `csv` "
        "(RFC 4180), a `sqlite` database, `arrow` (Arrow's IPC stream), `feather` (Arrow's IPC "
        "file) or `parquet`, or loads them into a ClickHouse table; see docs/export.md. Without "
        "--to, the ending of the output file selects the form. With -o the file appears only when "
        "it is complete and durable; without -o the rows go to stdout (`sqlite` needs a file). "
        "--partition-by writes a directory of Parquet files; repeating the command adds the new "
        "rows.\n\n"
        "Damage does not stop the export: every intact row is written, each gap is reported on "
        "stderr, and the exit code is 2.",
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
         {"output", "FILE", "the new file (default: stdout)", 'o', false, "", false, true},
         {"force", "", "replace an existing file, or rebuild a dataset"},
         {"resume", "", "all but clickhouse: keep an interrupted export and continue it"},
         {"face", "NAME", "the log (default) or the state", 0, false, "log state"},
         {"columns", "A,B...", "all but jsonl: only these columns, in this order"},
         {"spreadsheet", "", "csv: put ' before text that would be run as a formula"},
         {"row-group", "N", "parquet: minimum rows per row group (default 122880)"},
         {"partition-by", "A,B...",
          "parquet: write a Hive-style dataset, partitioned by day or by columns"},
         {"url", "URL", "clickhouse: http://HOST:PORT of the server"},
         {"table", "TABLE", "clickhouse: the table, DATABASE.TABLE or TABLE"},
         {"create", "", "clickhouse: create the table if it does not exist"},
         {"key", "A,B...", "clickhouse: the columns that identify a row (default seq)"},
         {"batch", "N",
          "clickhouse: sequence numbers per request (default 100000); dataset: rows per commit"},
         {"partial", "", "state: fold the readable records of a log that the format rejects"},
         {"strict", "", "stop at the first fault"},
         {"plan", "", "print what would be read, and why, instead of exporting"}},
    .shared = k_json_option | k_log_options | k_payload_option | k_findings_option |
              k_open_options | k_progress_option,
    .run = run_verb,
});

}  // namespace

}  // namespace varve::cli
