// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve sql`: a question to a store in SQL.
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "exports/export_parquet.hpp"
#include "exports/result_file.hpp"
#include "io/unnamed_file.hpp"
#include "query/named_tables.hpp"
#include "query/session/sql_advice.hpp"
#include "query/session/temporary_views.hpp"
#include "query/session/typed_numbers.hpp"
#include "verbs/export/sql_output.hpp"
#include "verbs/export/sql_prompt.hpp"
#include "verbs/lines/text_input.hpp"
#include "verbs/output_file.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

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

query::SqlEngine engine_of(const Session& session) {
  return uses_duckdb(session) ? query::SqlEngine::duckdb : query::SqlEngine::sqlite;
}

Result<std::unique_ptr<query::StoreTables>> open_tables(const Session& session,
                                                        const Target& target) {
  query::StoreSource source;
  source.format = target.format;
  source.files = &session.context().files;
  source.path = target.path;
  source.open = open_options(target);
  VARVE_ASSIGN(source.request, scan_request(session, target, Face::log));
  source.snapshot = std::make_shared<query::StatementSnapshot>();
  source.readable_paths = session.arguments().values("allow-read");
  VARVE_TRY(session.arguments().read("duckdb-memory", parse_size, source.duckdb_memory_bytes));
  if (source.duckdb_memory_bytes && !uses_duckdb(session)) {
    return usage_error("--duckdb-memory applies only to --engine duckdb");
  }
  for (const std::string& warning : query::table_warnings(source)) {
    session.warn_once(warning);
  }
  return query::StoreTables::open(std::move(source));
}

Result<query::TypedParameters> parameters_of(const Session& session) {
  query::TypedParameters parameters;
  for (const std::string& pair : session.arguments().values("param")) {
    const std::size_t sign = pair.find('=');
    if (sign == 0 || sign == std::string::npos) {
      return usage_error("--param takes NAME=VALUE");
    }
    parameters[pair.substr(0, sign)] = pair.substr(sign + 1);
  }
  return parameters;
}

// The form of the file that -o names. Without one, that of --json or --csv, or "".
Result<std::string> result_form(const Session& session) {
  const Arguments& arguments = session.arguments();
  const std::string flag = session.json() ? "jsonl" : session.has("csv") ? "csv" : "";
  if (!session.has("output")) {
    if (session.has("to") || session.has("force")) {
      return usage_error("--to and --force need -o FILE");
    }
    return flag;
  }
  const std::string form =
      exports::export_form({arguments.value("to"), arguments.value("output")}).value_or(flag);
  if (form.empty() || (!flag.empty() && form != flag)) {
    return usage_error(
        "-o needs a local file and one form: an ending such as .parquet or .csv, or --to");
  }
  return form;
}

// One statement, ready to run.
struct SqlRun {
  Session& session;
  const Target& target;
  query::StoreTables& tables;
  const std::string& statement;

  // `output` is the sink, if that holds text back.
  Result<Verdict> into(query::SqlSink& sink, SqlOutput* output) const {
    VARVE_ASSIGN(const std::size_t limit, max_findings(session));
    FindingPrinter findings(session, target.path, limit);
    auto verdict = uses_duckdb(session)
                       ? query::run_duckdb_sql(tables.source(), statement, findings, sink)
                       : query::run_sql(tables, statement, findings, sink);
    // What there is of rows stands before what is said about them.
    const auto finished = output != nullptr ? output->finish() : Result<void>();
    session.out().flush();
    findings.finish();
    VARVE_TRY(verdict);
    VARVE_TRY(finished);
    return verdict;
  }

  Result<Verdict> write(const std::string& form, exports::StagedOutput& file) const {
    if (form == "csv" || form == "jsonl") {
      const auto output = make_sql_text(session, form == "jsonl", file);
      return into(*output, output.get());
    }
    exports::ResultTable table(
        session.arguments().value("scratch-dir", io::default_scratch_directory()));
    VARVE_ASSIGN(const Verdict verdict, into(table, nullptr));
    const std::size_t about_statement = table.warnings.size();
    VARVE_TRY(table.finish());
    if (form == "sqlite") {  // where each value keeps its own type
      table.warnings.resize(about_statement);
    }
    for (const std::string& warning : table.warnings) {
      session.warn_once(warning);
    }
    VARVE_TRY(exports::write_result(table, form, target.threads,
                                    {{"varve.source", target.path},
                                     {"varve.verdict", std::string(to_text(verdict))},
                                     {"varve.version", std::string(version())}},
                                    file));
    return verdict;
  }

  Result<int> save(const std::string& form) const {
    const std::string path = session.arguments().value("output");
    const auto file = exports::StagedOutput::create(
        session.context().files, session.context().environment, path, session.has("force"));
    if (!file) {
      return report(session, file.error());
    }
    const RemoveWhenInterrupted staged((*file)->path());
    const auto verdict = write(form, **file);
    if (verdict && *verdict > Verdict::torn && session.has("strict")) {
      session.message("the result is incomplete, so " + path + " was not written");
      return exit_code(*verdict);
    }
    const auto done =
        verdict ? exports::publish_result(form, **file) : std::unexpected(verdict.error());
    return done ? Result<int>(exit_code(*verdict))
                : std::unexpected((*file)->explain(done.error(), path));
  }
};

Result<Json> plan_of(const Session& session, query::StoreTables& tables,
                     const std::string& statement) {
  return uses_duckdb(session) ? query::plan_duckdb_sql(tables.source(), statement)
                              : query::plan_sql(tables, statement);
}

Result<int> run_statement(Session& session, const Target& target, std::string_view written) {
  VARVE_ASSIGN(const auto parameters, parameters_of(session));
  VARVE_ASSIGN(const auto tables, open_tables(session, target));
  const query::SqlEngine engine = engine_of(session);
  VARVE_ASSIGN(const std::string statement,
               query::complete_statement(tables->source(), written, engine,
                                         query::parameter_values(parameters)));
  for (const std::string& warning : query::misread_numbers(*tables, written, engine, parameters)) {
    session.warn_once(warning);
  }
  if (session.has("plan")) {
    VARVE_ASSIGN(const Json plan, plan_of(session, *tables, statement));
    session.print_json(plan);
    return k_done;
  }
  const SqlRun ready{session, target, *tables, statement};
  if (session.has("output")) {
    VARVE_ASSIGN(const std::string form, result_form(session));
    return ready.save(form);
  }
  const auto output = make_sql_output(session);
  VARVE_ASSIGN(const Verdict verdict, ready.into(*output, output.get()));
  return exit_code(verdict);
}

Result<int> run_with_views(Session& session, const Target& target, query::TemporaryViews& views,
                           std::string_view written) {
  VARVE_ASSIGN(auto tables, open_tables(session, target));
  const auto check = [&](const std::string& text) -> Result<void> {
    VARVE_ASSIGN(const auto parameters, parameters_of(session));
    VARVE_ASSIGN(
        const std::string bound,
        query::bind_parameters(text, engine_of(session), query::parameter_values(parameters)));
    VARVE_TRY(plan_of(session, *tables, bound));
    return {};
  };
  VARVE_ASSIGN(const auto statement, views.apply(tables->source(), written, check));
  if (!statement) {
    return k_done;
  }
  tables.reset();
  return run_statement(session, target, *statement);
}

Result<int> prompt(Session& session, const Target& target) {
  query::TemporaryViews views(engine_of(session));
  const auto run = [&](std::string_view statement) {
    return run_with_views(session, target, views, statement);
  };
  const auto names = [&](const std::string& statement) {
    std::vector<std::string> known = views.names();
    if (const auto tables = open_tables(session, target)) {
      const auto of_store = query::known_names((*tables)->source(), statement, engine_of(session));
      known.insert(known.end(), of_store.begin(), of_store.end());
    }
    return known;
  };
  return prompt_for_statements(session, {engine_of(session), target.path, run, names});
}

Result<int> sql(Session& session, const std::string& path) {
  if (session.json() && session.has("csv")) {
    return usage_error("sql: give either --json or --csv, not both");
  }
  VARVE_ASSIGN(const std::string form, result_form(session));
  for (const std::string option : {"spreadsheet", "verbatim", "bom"}) {
    if (session.has(option) && form != "csv") {
      return usage_error("--" + option + " applies only to --csv");
    }
  }
  if (session.has("spreadsheet") && session.has("verbatim")) {
    return usage_error("give either --spreadsheet or --verbatim, not both");
  }
  if (session.has("allow-read") && !uses_duckdb(session)) {
    return usage_error("--allow-read applies only to --engine duckdb");
  }
  if (session.has("int64") && form != "jsonl") {
    session.warn_once("--int64 has no effect without --json");
  }
  if (uses_duckdb(session) || form == "parquet") {
    VARVE_TRY(exports::load_parquet_writer({}));
  }
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  if (session.arguments().operands.size() == 1 && !session.has("output") &&
      terminal::is_terminal(session.context().input)) {
    return prompt(session, target);
  }
  VARVE_ASSIGN(const std::string statement, statement_of(session));
  return run_statement(session, target, statement);
}

const Registration k_sql({
    .name = "sql",
    .group = Group::read,
    .order = 7,
    .summary = "query a store with SQL",
    .description =
        "Runs one SQL statement over the tables `log`, `state`, `units`, `segments` and "
        "`findings`; jss stores also have `records`, `posts`, `likes`, `reposts`, `follows`, "
        "`blocks`, `profiles`, `accounts` and the tables of their feed (docs/guide/query.md). "
        "`log` has the columns of `export`, "
        "plus `line`, the row as `cat` prints it. Conditions on seq, times, ids, DIDs, URIs, "
        "collections, kinds, types and jobs use headers, indexes and bloom filters to skip data, "
        "and unused columns are not decoded. varve_time('1h ago') converts any time "
        "that --since accepts to microseconds, and icontains(text, 'word') searches text in any "
        "language without regard to case. `.tables` and `describe TABLE` list tables and "
        "columns.\n\n"
        "A statement fails if its answer depends on damaged data or on an open gap, and -o then "
        "writes no file. --partial uses the intact records, and --allow-gap passes a gap.",
    .operands = {{"STORE", "file or directory of any format"},
                 {"QUERY", "the statement; if omitted or `-`, it is read from stdin or a prompt",
                  true}},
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
                 true},
                {"duckdb-memory", "SIZE",
                 "duckdb: its own limit, instead of --max-memory: at least 64M per thread, or 0 "
                 "for 80 % of the memory"},
                {"param", "NAME=VALUE", "the value of :NAME in the statement", 0, true},
                {"output", "FILE", "write the result to a new file", 'o'},
                {"to", "FORM", "-o: what to write (default: by the ending of FILE)", 0, false,
                 "arrow csv feather jsonl parquet sqlite"},
                {"force", "", "-o: replace the file"},
                {"json", "", "print one JSON object per row"},
                {"csv", "", "print CSV instead of a table"},
                {"spreadsheet", "", "--csv: put ' before all text that begins with =, +, - or @"},
                {"verbatim", "", "--csv: write the exact text, without ' before a formula"},
                {"bom", "",
                 "--csv: begin with a byte order mark, which Excel needs for accents and emoji"},
                {"partial", "", "use the intact records of a damaged store"},
                {"strict", "", "stop at the first fault"},
                {"plan", "", "print the read plan instead of the rows"}},
    .shared = k_json_option | k_findings_option | k_open_options | k_read_progress,
    .run = sql,
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
