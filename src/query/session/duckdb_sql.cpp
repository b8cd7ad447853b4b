// SPDX-License-Identifier: MIT OR Apache-2.0
// One statement on DuckDB. It runs inside query(), which takes only a query, and its columns are
// cast to the five types of SqlValue.

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "base/whole_number.hpp"
#include "query/named_tables.hpp"
#include "query/session/duckdb_session.hpp"
#include "query/session/sql.hpp"

namespace varve::query {

namespace {

// How a result column leaves DuckDB.
enum class Carried : std::uint8_t { integer, wide_integer, real, bytes, json, text };

Carried carried_as(std::uint32_t type) {
  using namespace output;
  if (type >= k_duckdb_boolean && type <= k_duckdb_uint32) {
    return Carried::integer;
  }
  switch (type) {
    case k_duckdb_uint64:
    case k_duckdb_int128:
    case k_duckdb_uint128:
      return Carried::wide_integer;
    case k_duckdb_float:
    case k_duckdb_double:
    case k_duckdb_decimal:
      return Carried::real;
    case k_duckdb_bytes:
      return Carried::bytes;
    case k_duckdb_list:
    case k_duckdb_struct:
    case k_duckdb_map:
    case k_duckdb_array:
      return Carried::json;
    default:
      return Carried::text;
  }
}

ResultKind result_kind(std::uint32_t type) {
  using namespace output;
  switch (type) {
    case k_duckdb_boolean:
      return ResultKind::boolean;
    case k_duckdb_uint64:
      return ResultKind::unsigned_integer;
    case k_duckdb_timestamp_utc:
      return ResultKind::time;
    case k_duckdb_timestamp:
      return ResultKind::local_time;
    case k_duckdb_date:
      return ResultKind::date;
    default:
      return carried_as(type) <= Carried::wide_integer ? ResultKind::integer
             : carried_as(type) == Carried::real       ? ResultKind::real
                                                       : ResultKind::text;
  }
}

// Destroys `logical`.
ResultType result_type(output::DuckdbHandle logical, unsigned depth) {
  const std::uint32_t id = output::duckdb().get_type_id(logical);
  ResultType type{id == output::k_duckdb_bytes && depth == 0 ? ResultKind::bytes : result_kind(id),
                  depth};
  if (id == output::k_duckdb_list) {
    type = result_type(output::duckdb().list_type_child_type(logical), depth + 1);
  } else if (id == output::k_duckdb_array) {
    type = result_type(output::duckdb().array_type_child_type(logical), depth + 1);
  }
  output::duckdb().destroy_logical_type(&logical);
  return type;
}

std::string carrying_cast(Carried carried, std::size_t column) {
  const char* const type = carried == Carried::integer ? "BIGINT"
                           : carried == Carried::real  ? "DOUBLE"
                           : carried == Carried::bytes ? "BLOB"
                                                       : "VARCHAR";
  return base::format("{}(#{})::{}", carried == Carried::json ? "to_json" : "", column + 1, type);
}

SqlValue carried_value(Carried carried, output::DuckdbHandle vector, std::size_t row) {
  if (output::duckdb_is_null_at(vector, row)) {
    return {};
  }
  const void* const values = output::duckdb().vector_get_data(vector);
  if (carried == Carried::integer) {
    return static_cast<const std::int64_t*>(values)[row];
  }
  if (carried == Carried::real) {
    return static_cast<const double*>(values)[row];
  }
  const std::string_view text = output::duckdb_text_at(vector, row);
  if (const auto number = carried == Carried::wide_integer ? base::whole_number<std::int64_t>(text)
                                                           : std::nullopt) {
    return *number;
  }
  return carried == Carried::bytes ? SqlValue(SqlBlob{text}) : text;
}

// The lines of DuckDB's drawing of a plan.
Result<std::vector<std::string>> explained_lines(output::DuckdbDatabase& database,
                                                 const std::string& explain) {
  output::DuckdbRows rows;
  VARVE_TRY(database.start(explain, rows));
  std::vector<std::string> lines;
  for (;;) {
    VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
    if (chunk == nullptr) {
      return lines;
    }
    for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk); ++row) {
      auto text = output::duckdb_text_at(output::duckdb().data_chunk_get_vector(chunk, 1), row);
      while (!text.empty()) {
        lines.emplace_back(text.substr(0, text.find('\n')));
        text.remove_prefix(std::min(lines.back().size() + 1, text.size()));
      }
    }
  }
}

bool is_explain(std::string_view statement) {
  constexpr std::string_view k_word = "explain";
  statement.remove_prefix(std::min(statement.find_first_not_of(" \t\r\n"), statement.size()));
  return may_name(statement.substr(0, k_word.size()), k_word);
}

Result<void> push_explained(DuckdbSession& session, std::string_view statement, SqlSink& sink) {
  VARVE_ASSIGN(const auto lines, explained_lines(session.database(), std::string(statement)));
  VARVE_TRY(sink.columns(std::vector<std::string>{"plan"}));
  for (const std::string& line : lines) {
    VARVE_ASSIGN(const bool more, sink.row(std::vector<SqlValue>{std::string_view(line)}));
    if (!more) {
      break;
    }
  }
  return {};
}

struct ResultColumns {
  std::string from;  // the clause that yields the result
  std::vector<std::string> names = {};
  std::vector<Carried> carried = {};
  std::vector<ResultType> types = {};
};

Result<ResultColumns> result_columns(output::DuckdbDatabase& database, std::string from) {
  output::DuckdbRows none;
  VARVE_TRY(database.start(from + " LIMIT 0", none));
  ResultColumns columns{std::move(from)};
  for (std::size_t i = 0; i < output::duckdb().column_count(none.result()); ++i) {
    columns.names.emplace_back(output::duckdb().column_name(none.result(), i));
    columns.carried.push_back(carried_as(output::duckdb().column_type(none.result(), i)));
    columns.types.push_back(result_type(output::duckdb().column_logical_type(none.result(), i), 0));
  }
  return columns;
}

Result<void> push_result(DuckdbSession& session, std::string_view statement, SqlSink& sink) {
  VARVE_TRY(session.reduce_scans());
  output::DuckdbDatabase& database = session.database();
  auto columns = result_columns(database, "FROM query(" + base::in_quotes(statement, '\'') + ")");
  if (columns) {
    columns->from = "FROM query(" + base::in_quotes(session.runnable(), '\'') + ")";
  } else if (columns.error().message.contains("PIVOT statements")) {
    // Its columns depend on the rows, and DuckDB makes several statements of it.
    VARVE_TRY(database.run_all("CREATE TEMP TABLE varve_pivot AS " + std::string(statement)));
    columns = result_columns(database, "FROM varve_pivot");
  }
  VARVE_TRY(columns);
  for (const std::string& doubt : session.doubts()) {
    sink.warning(doubt);
  }
  sink.types(columns->types);
  std::vector<SqlValue> values(columns->names.size());
  std::string casts;
  for (std::size_t i = 0; i < values.size(); ++i) {
    casts += (i == 0 ? "" : ", ") + carrying_cast(columns->carried[i], i);
  }
  output::DuckdbRows rows;
  VARVE_TRY(database.start("SELECT " + casts + " " + columns->from, rows));
  VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
  VARVE_TRY(sink.columns(columns->names));
  bool met_nan = false;
  while (chunk != nullptr) {
    base::interruption_point();
    session.report_findings();
    for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk); ++row) {
      for (std::size_t i = 0; i < values.size(); ++i) {
        values[i] = carried_value(columns->carried[i],
                                  output::duckdb().data_chunk_get_vector(chunk, i), row);
        if (const auto* const real = std::get_if<double>(&values[i]); real && std::isnan(*real)) {
          values[i] = {};  // as in SQLite
          if (!std::exchange(met_nan, true)) {
            sink.warning(columns->names[i] + " has NaN, which is given as null; test with isnan()");
          }
        }
      }
      VARVE_ASSIGN(const bool more, sink.row(values));
      if (!more) {
        return {};
      }
    }
    VARVE_ASSIGN(chunk, rows.next_chunk());
  }
  return {};
}

}  // namespace

Result<Verdict> run_duckdb_sql(const StoreSource& source, std::string_view statement,
                               FindingSink& findings, SqlSink& sink) {
  DuckdbSession session(source, findings);
  auto done = session.prepare(statement);
  if (done) {
    done = (is_explain(statement) ? push_explained : push_result)(session, statement, sink);
  }
  return session.finish(done);
}

Result<Json> plan_duckdb_sql(const StoreSource& source, std::string_view statement) {
  FindingList ignored(0);
  DuckdbSession session(source, ignored);
  Json plan;
  const auto describe = [&]() -> Result<void> {
    VARVE_TRY(session.prepare(statement));
    VARVE_ASSIGN(const auto steps,
                 explained_lines(session.database(),
                                 "EXPLAIN FROM query(" + base::in_quotes(statement, '\'') + ")"));
    VARVE_ASSIGN(const auto scans, session.scans());
    plan = plan_document(source, scans, false, Json::Array(steps.begin(), steps.end()));
    return {};
  };
  VARVE_TRY(session.finish(describe()));
  return plan;
}

}  // namespace varve::query
