// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/sql.hpp"

#include <algorithm>
#include <utility>

#include "base/allocated.hpp"
#include "query/module/time_comparison.hpp"
#include "query/session/sql_advice.hpp"
#include "query/session/sql_connection.hpp"
#include "query/sql_text.hpp"

namespace varve::query {

namespace {

SqlValue value_of(sqlite3_stmt* statement, int column) {
  switch (sqlite3_column_type(statement, column)) {
    case SQLITE_INTEGER:
      return std::int64_t{sqlite3_column_int64(statement, column)};
    case SQLITE_FLOAT:
      return sqlite3_column_double(statement, column);
    case SQLITE_TEXT: {
      // As sqlite3_column_text, which puts a zero behind the text and mostly has to copy it for
      // that.
      const auto* text = static_cast<const char*>(sqlite3_column_blob(statement, column));
      return std::string_view(text,
                              static_cast<std::size_t>(sqlite3_column_bytes(statement, column)));
    }
    case SQLITE_BLOB: {
      // A zeroblob() gets its memory only here.
      const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement, column));
      const auto* bytes = static_cast<const char*>(sqlite3_column_blob(statement, column));
      return SqlBlob{{size > 0 ? base::allocated(bytes) : bytes, size}};
    }
    default:
      return std::monostate{};
  }
}

void push_types(const SqlConnection& connection, sqlite3_stmt* statement, StatementTrace trace,
                SqlSink& sink) {
  trace.result.resize(static_cast<std::size_t>(sqlite3_column_count(statement)));
  std::vector<std::int64_t> units_us;
  std::vector<ResultType> types;
  for (const auto [unit_us, unset_at_zero] : trace.result) {
    const ResultKind time = unset_at_zero  ? ResultKind::time_unless_zero
                            : unit_us == 1 ? ResultKind::time
                                           : ResultKind::time_ms;
    units_us.push_back(unit_us);
    types.push_back(unit_us == 0
                        ? connection.declared_type(statement, static_cast<int>(types.size()))
                        : ResultType{time});
  }
  sink.time_units(units_us);
  sink.types(types);
}

Result<void> push_rows(SqlConnection& connection, sqlite3_stmt* statement, SqlSink& sink) {
  const int columns = sqlite3_column_count(statement);
  std::vector<std::string> names;
  for (int i = 0; i < columns; ++i) {
    names.emplace_back(base::allocated(sqlite3_column_name(statement, i)));
  }
  std::vector<SqlValue> values(static_cast<std::size_t>(columns));
  const auto warn = [&] {
    for (const std::string& text : connection.take_warnings()) {
      sink.warning(text);
    }
  };
  VARVE_ASSIGN(StatementTrace trace, connection.check(sqlite3_sql(statement)));
  push_types(connection, statement, std::move(trace), sink);
  warn();
  VARVE_ASSIGN(const Statement substitute, connection.prepare_substitute(sqlite3_sql(statement)));
  statement = substitute ? substitute.get() : statement;
  for (bool first = true;; first = false) {
    VARVE_ASSIGN(const bool there, connection.step(statement));
    warn();
    if (first) {  // not where the statement fails at once
      VARVE_TRY(sink.columns(names));
    }
    if (!there) {
      return {};
    }
    for (int i = 0; i < columns; ++i) {
      values[static_cast<std::size_t>(i)] = value_of(statement, i);
    }
    VARVE_ASSIGN(const bool more, sink.row(values));
    if (!more) {
      return {};
    }
  }
}

Json pushed_json(const Predicate& predicate) {
  Json out = Json::object();
  const auto set = [&](const char* name, const auto& value) {
    if (value) {
      out.set(name, *value);
    }
  };
  set("seq_first", predicate.seq_first);
  set("seq_last", predicate.seq_last);
  set("since", predicate.since_us);
  set("until", predicate.until_us);
  for (std::size_t i = 0; i < predicate.terms.size();) {
    Json values = Json::array();
    const std::string& name = predicate.terms[i].name;
    for (; i < predicate.terms.size() && predicate.terms[i].name == name; ++i) {
      values.push(predicate.terms[i].value);
    }
    out.set(name, std::move(values));
  }
  return out;
}

Json scan_json(const PlannedScan& scan) {
  return Json::object()
      .set("table", to_text(scan.table))
      .set("columns", Json::Array(scan.columns.begin(), scan.columns.end()))
      .set("empty", scan.empty)
      .set("pushed_down", pushed_json(scan.predicate))
      .set("plan", scan.plan);
}

Result<void> step_to_end(SqlConnection& connection, sqlite3_stmt* statement) {
  for (bool there = true; there;) {
    VARVE_ASSIGN(there, connection.step(statement));
  }
  return {};
}

// SQLite's own plan, a line a step.
Result<Json> steps_json(SqlConnection& connection, std::string_view statement) {
  VARVE_ASSIGN(const Statement explained,
               connection.prepare("explain query plan " + std::string(statement)));
  Json steps = Json::array();
  for (;;) {
    VARVE_ASSIGN(const bool there, connection.step(explained.get()));
    if (!there) {
      return steps;
    }
    const SqlValue detail = value_of(explained.get(), 3);
    steps.push(std::string(std::get<std::string_view>(detail)));
  }
}

// A statement that does nothing with rows but count them, over tables that count.
struct Counting {
  std::unique_ptr<SqlConnection> connection;
  Statement statement;  // of the connection
};

// nullopt if the statement does more.
Result<std::optional<Counting>> prepare_counting(StoreTables& tables, SqlObserver& observer,
                                                 std::string_view statement) {
  observer.row_weight = 1;
  VARVE_ASSIGN(auto connection, SqlConnection::open(tables, observer));
  auto prepared = connection->prepare(statement);
  if (!prepared || !connection->only_counts(statement)) {
    return std::nullopt;
  }
  return Counting{std::move(connection), *std::move(prepared)};
}

// The verdict of a statement that only counts; nullopt, before any row is read, if it does more.
Result<std::optional<Verdict>> run_counting(StoreTables& tables, std::string_view statement,
                                            FindingSink& findings, SqlSink& sink) {
  SqlObserver observer(findings, nullptr);
  VARVE_ASSIGN(const auto counting, prepare_counting(tables, observer, statement));
  if (!counting) {
    return std::nullopt;
  }
  VARVE_TRY(push_rows(*counting->connection, counting->statement.get(), sink));
  return observer.verdict;
}

}  // namespace

Result<std::string> complete_statement(const StoreSource& source, std::string_view statement,
                                       SqlEngine engine, const SqlParameters& parameters) {
  if (engine == SqlEngine::sqlite && statement.size() > 1'000'000) {
    return fail(ErrorCode::invalid_argument, "sql",
                "sql: the statement is longer than 1,000,000 bytes");
  }
  VARVE_ASSIGN(const std::string expanded, expand_listing(source, statement, engine));
  return bind_parameters(with_thread_condition(expanded, engine), engine, parameters);
}

Result<Verdict> run_sql(StoreTables& tables, std::string_view statement, FindingSink& findings,
                        SqlSink& sink) {
  VARVE_ASSIGN(const auto counted, run_counting(tables, statement, findings, sink));
  if (counted) {
    return *counted;
  }
  SqlObserver observer(findings, nullptr);
  VARVE_ASSIGN(const auto connection, SqlConnection::open(tables, observer));
  VARVE_ASSIGN(const Statement prepared, connection->prepare(statement));
  VARVE_TRY(push_rows(*connection, prepared.get(), sink));
  return observer.verdict;
}

Result<Json> plan_sql(StoreTables& tables, std::string_view statement) {
  FindingList ignored(0);
  std::vector<PlannedScan> scans;
  SqlObserver observer(ignored, &scans);
  VARVE_ASSIGN(const auto connection, SqlConnection::open(tables, observer));
  VARVE_ASSIGN(const Statement prepared, connection->prepare(statement));
  VARVE_TRY(refuse_fault(connection->trace(statement).date_fault));
  VARVE_TRY(step_to_end(*connection, prepared.get()));
  // Only a table that counts knows exactly which columns the statement uses.
  std::vector<PlannedScan> counted;
  SqlObserver counter(ignored, &counted);
  VARVE_ASSIGN(const auto counting, prepare_counting(tables, counter, statement));
  if (counting) {
    VARVE_TRY(step_to_end(*counting->connection, counting->statement.get()));
  }
  VARVE_ASSIGN(Json steps, steps_json(*connection, statement));
  return plan_document(tables.source(), scans,
                       counting && std::ranges::all_of(counted, &PlannedScan::countable),
                       std::move(steps));
}

Json plan_document(const StoreSource& source, const std::vector<PlannedScan>& scans,
                   bool counted_by_decoders, Json steps) {
  Json scanned = Json::array();
  for (const PlannedScan& scan : scans) {
    scanned.push(scan_json(scan));
  }
  return Json::object()
      .set("schema", "varve.sql-plan/1")
      .set("format", source.format->name())
      .set("path", source.path)
      .set("counted_by_decoders", counted_by_decoders)
      .set("scans", std::move(scanned))
      .set("steps", std::move(steps));
}

}  // namespace varve::query
