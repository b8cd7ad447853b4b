// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve sql`: a question to a store in SQL.
#include "cli/exit_codes.hpp"
#include "cli/text_input.hpp"
#include "exports/export_parquet.hpp"
#include "model/options.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/read/sql_output.hpp"

namespace varve::cli {

namespace {

void await_input(Session& session, bool waiting) {
  if (terminal::SharedProgress* const progress = session.err().shared()) {
    const std::scoped_lock lock(progress->mutex);
    progress->erase_line();
    progress->awaits_input = waiting;
  }
}

Result<std::string> statement_of(Session& session) {
  const auto& operands = session.arguments().operands;
  if (operands.size() > 1 && operands[1] != "-") {
    return operands[1];
  }
  await_input(session, true);
  if (terminal::is_terminal(session.context().input)) {
    session.message("type one SQL statement, then Ctrl-D");
    session.err().flush();
  }
  auto statement = read_text(session.context().input, "the statement");
  await_input(session, false);
  return statement;
}

bool uses_duckdb(const Session& session) { return session.arguments().value("engine") == "duckdb"; }

Result<std::unique_ptr<query::StoreTables>> open_tables(const Session& session,
                                                        const Target& target) {
  query::StoreSource source;
  source.format = target.format;
  source.files = &session.context().files;
  source.path = target.path;
  source.open.threads = target.threads;
  source.open.max_memory_bytes = target.max_memory_bytes;
  source.open.options = target.options;
  VARVE_ASSIGN(source.request, scan_request(session, target, Face::log));
  source.snapshot = std::make_shared<query::StatementSnapshot>();
  for (const std::string& path : session.arguments().values("allow-read")) {
    source.readable_paths.push_back(path);
  }
  if (session.has("duckdb-memory")) {
    VARVE_ASSIGN(source.duckdb_memory_bytes,
                 model::parse_size("duckdb-memory", session.arguments().value("duckdb-memory")));
    if (!uses_duckdb(session)) {
      return fail(ErrorCode::invalid_argument, "usage",
                  "--duckdb-memory applies only to --engine duckdb");
    }
  }
  return query::StoreTables::open(std::move(source));
}

Result<int> run_statement(Session& session, const Target& target, query::StoreTables& tables,
                          std::string_view statement) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  const auto output = make_sql_output(session);
  FindingPrinter findings(session, target.path, limit);
  const auto verdict = uses_duckdb(session)
                           ? query::run_duckdb_sql(tables.source(), statement, findings, *output)
                           : query::run_sql(tables, statement, findings, *output);
  // What there is of rows stands before what is said about them.
  const auto finished = output->finish();
  session.out().flush();
  findings.finish();
  VARVE_TRY(verdict);
  VARVE_TRY(finished);
  return exit_code(*verdict);
}

Result<int> sql(Session& session, const std::string& path) {
  if (session.json() && session.has("csv")) {
    return fail(ErrorCode::invalid_argument, "usage", "sql: give either --json or --csv, not both");
  }
  if (session.has("spreadsheet") && !session.has("csv")) {
    return fail(ErrorCode::invalid_argument, "usage", "--spreadsheet applies only to --csv");
  }
  if (session.has("allow-read") && !uses_duckdb(session)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "--allow-read applies only to --engine duckdb");
  }
  if (session.has("int64") && !session.json()) {
    session.warn_once("--int64 has no effect without --json");
  }
  if (uses_duckdb(session)) {
    VARVE_TRY(exports::load_parquet_writer({}));
  }
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const std::string statement, statement_of(session));
  VARVE_ASSIGN(const auto tables, open_tables(session, target));
  if (session.has("plan")) {
    VARVE_ASSIGN(const Json plan, uses_duckdb(session)
                                      ? query::plan_duckdb_sql(tables->source(), statement)
                                      : query::plan_sql(*tables, statement));
    session.print_json(plan);
    return k_done;
  }
  return run_statement(session, target, *tables, statement);
}

const Registration k_sql({
    .name = "sql",
    .group = Group::read,
    .order = 7,
    .summary = "query a store with SQL",
    .description =
        "Runs one SQL statement over the tables `log`, `state`, `units`, `segments` and "
        "`findings`; jss stores also have `records`, `posts`, `likes`, `reposts`, `follows`, "
        "`blocks`, `profiles` and `accounts` (docs/archives/tables.md). `log` has the columns of "
        "`export`, "
        "plus `line`, the row as `cat` prints it. Conditions on seq, times, ids, DIDs, URIs, "
        "collections, kinds, types and jobs use headers, indexes and bloom filters to skip data, "
        "and unused columns are not decoded. varve_time('1h ago') converts any time "
        "that --since accepts to microseconds.\n\n"
        "On a damaged store, the query covers every record that is verified intact, each gap is "
        "reported on stderr, and the exit code is 2.",
    .operands = {{"STORE", "file or directory of any format"},
                 {"QUERY", "the statement; read from stdin if omitted or `-`", true}},
    .examples =
        {{"sql events.jss 'select collection, count(*) from log group by 1 order by 2 desc'",
          "count the records in each collection"},
         {"sql events.jss \"select record ->> 'text' from log where did = 'did:plc:x'\"",
          "extract a value from the JSON payload"},
         {"sql jobs/ --csv 'select state, count(*) from state group by 1'",
          "count the jobs in each state"},
         {"sql --plan events.jss 'select * from log where seq > 1000000'",
          "show what would be read"}},
    .options = {{"engine", "NAME",
                 "sqlite (default), or duckdb, which is faster for large aggregates and joins", 0,
                 false, "sqlite duckdb"},
                {"allow-read", "PATH", "duckdb: let the statement read this file or directory", 0,
                 true, "", false, true},
                {"duckdb-memory", "SIZE",
                 "duckdb: its own limit, instead of --max-memory: at least 64M per thread, or 0 "
                 "for 80 % of the memory"},
                {"json", "", "print one JSON object per row"},
                {"csv", "", "print CSV instead of a table"},
                {"spreadsheet", "", "--csv: put ' before text that would be run as a formula"},
                {"partial", "",
                 "state: replay the readable records even if the format rejects the log"},
                {"strict", "", "stop at the first fault"},
                {"plan", "", "print the read plan instead of the rows"}},
    .shared = k_json_option | k_findings_option | k_open_options | k_read_progress,
    .run = run_on_store<sql>,
    .page = "docs/query/sql.md",
});

}  // namespace

}  // namespace varve::cli
