// SPDX-License-Identifier: MIT OR Apache-2.0
// One statement on DuckDB, over the tables that SQLite has.
//
// 1. Each table that the statement may name becomes a view over a table function.
// 2. The database is cut off from files and settings.
// 3. The statement becomes a view, which only a query can, and its columns are cast to the five
//    types of SqlValue.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <mutex>
#include <optional>
#include <utility>

#include "base/in_quotes.hpp"
#include "base/pipeline.hpp"
#include "base/whole_number.hpp"
#include "model/descriptor.hpp"
#include "output/parquet/duckdb_database.hpp"
#include "query/duckdb_table.hpp"
#include "query/named_tables.hpp"
#include "query/sql.hpp"
#include "query/sql_connection.hpp"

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

std::string carrying_cast(Carried carried, std::size_t column) {
  const char* const type = carried == Carried::integer ? "BIGINT"
                           : carried == Carried::real  ? "DOUBLE"
                           : carried == Carried::bytes ? "BLOB"
                                                       : "VARCHAR";
  return fmt::format("{}(#{})::{}", carried == Carried::json ? "to_json" : "", column + 1, type);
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
    const double real = static_cast<const double*>(values)[row];
    return std::isnan(real) ? SqlValue() : real;  // as in SQLite
  }
  const std::string_view text = output::duckdb_text_at(vector, row);
  if (const auto number = carried == Carried::wide_integer ? base::whole_number<std::int64_t>(text)
                                                           : std::nullopt) {
    return *number;
  }
  return carried == Carried::bytes ? SqlValue(SqlBlob{text}) : text;
}

class DuckdbStatement {
 public:
  explicit DuckdbStatement(FindingSink& findings)
      : findings_(findings), observer_(held_, nullptr) {}

  Result<Verdict> run(const StoreSource& source, std::string_view statement, SqlSink& sink) {
    VARVE_ASSIGN(database_,
                 output::DuckdbDatabase::open(base::thread_count(source.request.threads)));
    auto done = add_tables(source, statement);
    if (done) {
      done = push_result(statement, sink);
    }
    database_.reset();  // ends the scans
    report_findings();
    if (!done && observer_.error()) {
      return std::unexpected(*observer_.error());
    }
    if (!done && done.error().reason == "duckdb") {
      const bool lacks_memory = done.error().message.contains("Out of Memory");
      return fail(lacks_memory ? ErrorCode::limit : ErrorCode::invalid_argument, "sql",
                  explained(done.error().message));
    }
    VARVE_TRY(done);
    return observer_.verdict();
  }

 private:
  static constexpr std::string_view k_view = "CREATE TEMP VIEW varve_result AS ";

  // DuckDB's message on one line, without its quotation of the view's statement.
  std::string explained(std::string message) const {
    message.resize(std::min(message.size(), message.find("\n\nLINE ")));
    if (message.contains("Catalog Error: Table with name")) {
      return message.substr(0, message.find_first_of("!\n")) + "; the tables are " + table_names_;
    }
    std::ranges::replace(message, '\n', ' ');
    return message;
  }

  Result<void> add_table(const std::string& name, const StoreSource& source, TableKind kind) {
    const auto open = [source] { return StoreTables::open(source); };
    const auto bind = [this, open, kind](output::DuckdbHandle) -> Result<DuckdbTable> {
      DuckdbTable table;
      table.open = open;
      table.kind = kind;
      table.found = [this, kind](Finding finding) {
        const std::scoped_lock lock(mutex_);
        return observer_.found(kind, std::move(finding));
      };
      table.ended = [this](const Result<Verdict>& verdict) {
        const std::scoped_lock lock(mutex_);
        verdict ? observer_.ended(*verdict) : observer_.failed(verdict.error());
      };
      auto opened = open();
      if (!opened) {
        table.ended(std::unexpected(opened.error()));
      }
      VARVE_ASSIGN(table.opened, std::move(opened));
      return table;
    };
    const std::string function = "varve_" + name;
    if (!add_duckdb_table(database_->connection(), function, bind, nullptr)) {
      return fail(ErrorCode::io, "sql", "DuckDB rejected the table " + name);
    }
    return database_->run(fmt::format("CREATE VIEW {} AS FROM {}()", base::in_quotes(name, '"'),
                                      base::in_quotes(function, '"')));
  }

  Result<void> add_tables(const StoreSource& source, std::string_view statement) {
    for (const TableKind kind : k_table_kinds) {
      // The format's views are over the log and the state.
      if (kind == TableKind::log || kind == TableKind::state ||
          may_name(statement, to_text(kind))) {
        VARVE_TRY(add_table(std::string(to_text(kind)), source, kind));
      }
    }
    VARVE_ASSIGN(const auto tables, named_tables(source));
    table_names_ = table_names(source, tables);
    for (const NamedTable& table : tables) {
      if (may_name(statement, table.name)) {
        VARVE_TRY(add_table(table.name, table.source, table.kind));
      }
    }
    for (const model::NamedQuery& view : source.format->descriptor().sql.queries) {
      if (!view.sql.empty() && may_name(statement, view.name)) {
        VARVE_TRY(database_->run(fmt::format("CREATE VIEW \"{}\" AS {}", view.name, view.sql)));
      }
    }
    // A DuckDB without its ICU extension has no such setting and uses UTC.
    static_cast<void>(database_->run("SET TimeZone = 'UTC'"));
    VARVE_TRY(database_->run("SET enable_external_access = false"));
    return database_->run("SET lock_configuration = true");
  }

  Result<void> push_result(std::string_view statement, SqlSink& sink) {
    if (statement.contains('\0')) {
      return fail(ErrorCode::invalid_argument, "sql", "sql: the statement contains a NUL byte");
    }
    VARVE_TRY(database_->run(std::string(k_view) + std::string(statement)));
    std::vector<std::string> names;
    std::vector<Carried> carried;
    std::string casts;
    {
      output::DuckdbRows none;
      VARVE_TRY(database_->start("FROM varve_result LIMIT 0", none));
      for (std::size_t i = 0; i < output::duckdb().column_count(none.result()); ++i) {
        names.emplace_back(output::duckdb().column_name(none.result(), i));
        carried.push_back(carried_as(output::duckdb().column_type(none.result(), i)));
        casts += (i == 0 ? "" : ", ") + carrying_cast(carried.back(), i);
      }
    }
    output::DuckdbRows rows;
    VARVE_TRY(database_->start("SELECT " + casts + " FROM varve_result", rows));
    VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
    VARVE_TRY(sink.columns(names));
    std::vector<SqlValue> values(names.size());
    while (chunk != nullptr) {
      report_findings();
      for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk); ++row) {
        for (std::size_t i = 0; i < values.size(); ++i) {
          values[i] =
              carried_value(carried[i], output::duckdb().data_chunk_get_vector(chunk, i), row);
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

  // The caller's sink is not thread-safe, so DuckDB's threads only hold findings.
  void report_findings() {
    const std::scoped_lock lock(mutex_);
    for (Finding& finding : std::exchange(held_.findings(), {})) {
      findings_.add(std::move(finding));
    }
  }

  static constexpr std::size_t k_max_held_findings = 100'000;

  FindingSink& findings_;
  std::string table_names_;
  std::mutex mutex_;
  FindingList held_{k_max_held_findings};  // guarded by mutex_
  SqlObserver observer_;                   // guarded by mutex_ while database_ exists
  std::unique_ptr<output::DuckdbDatabase> database_;
};

}  // namespace

Result<Verdict> run_duckdb_sql(const StoreSource& source, std::string_view statement,
                               FindingSink& findings, SqlSink& sink) {
  return DuckdbStatement(findings).run(source, statement, sink);
}

}  // namespace varve::query
