// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/sql_connection.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "model/column_types.hpp"
#include "model/descriptor.hpp"
#include "model/extra_columns.hpp"
#include "query/module/bytecode.hpp"
#include "query/module/time_comparison.hpp"
#include "query/row_counts.hpp"
#include "query/session/distinct_count.hpp"
#include "query/session/identifier_advice.hpp"
#include "query/session/sql_advice.hpp"

namespace varve::query {

namespace {

// A store with more findings than this has them told again where a join scans it again.
constexpr std::size_t k_most_told = 100'000;

std::unexpected<Error> refuse(std::string message) {
  return fail(ErrorCode::invalid_argument, "sql", "sql: " + std::move(message));
}

// Refuses what touches files or settings while it is prepared, or counts as reading although it
// does. That the statement reads and no more is asked before it runs.
int authorize(void*, int action, const char* first, const char* second, const char*, const char*) {
  constexpr std::array k_pragmas{"table_info", "table_xinfo", "table_list", "function_list"};
  switch (action) {
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      return SQLITE_DENY;
    case SQLITE_FUNCTION:
      return second != nullptr && sqlite3_stricmp(second, "load_extension") == 0 ? SQLITE_DENY
                                                                                 : SQLITE_OK;
    case SQLITE_PRAGMA:
      return std::ranges::any_of(
                 k_pragmas, [&](const char* name) { return sqlite3_stricmp(first, name) == 0; })
                 ? SQLITE_OK
                 : SQLITE_DENY;
    default:
      return SQLITE_OK;
  }
}

// About a millisecond of SQLite's virtual machine.
constexpr int k_steps_per_poll = 100'000;

// Lets the host end a statement that computes without reading.
int is_interrupted(void*) { return base::is_interrupted() ? 1 : 0; }

}  // namespace

Result<void> SqlObserver::found(Finding finding) {
  if (finding.severity == Severity::error) {
    verdict = worse(verdict, finding.verdict);
  }
  std::string key =
      base::format("{}\n{}\n{}\n{}", finding.file, finding.offset, finding.code, finding.message);
  if (told_.size() >= k_most_told || told_.insert(std::move(key)).second) {
    findings_.add(std::move(finding));
  }
  return {};
}

Result<std::unique_ptr<SqlConnection>> SqlConnection::open(StoreTables& tables,
                                                           SqlObserver& observer) {
  std::unique_ptr<SqlConnection> out(new SqlConnection(tables, observer));
  VARVE_TRY(out->require_ok(
      sqlite3_open_v2(":memory:", &out->connection_,
                      SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                      out->scratch_.name.c_str())));
  VARVE_TRY(out->require_ok(add_text_functions(out->connection_)));
  for (const TableKind kind : k_table_kinds) {
    VARVE_TRY(out->add_table(std::string(to_text(kind)), tables, kind));
  }
  // Its argument can differ in every row, so only the first warning counts.
  const auto warn_of_time = [self = out.get()](const std::string& text) {
    if (!std::exchange(self->has_time_warning_, true)) {
      self->warn(text);
    }
  };
  VARVE_TRY(out->require_ok(add_time_function(out->connection_, warn_of_time)));
  if (observer.row_weight) {
    VARVE_TRY(out->require_ok(add_weighted_count(out->connection_, &*observer.row_weight)));
  }
  const auto& options = tables.source().request.options;
  if (const auto scratch = options.find("scratch-dir"); scratch != options.end()) {
    if (!out->execute("pragma temp_store_directory = " + base::in_quotes(scratch->second, '\''))) {
      return fail(ErrorCode::io, "scratch",
                  "cannot use this directory for scratch data; choose another with --scratch-dir",
                  scratch->second);
    }
    out->has_scratch_directory_ = true;
  }
  for (const model::NamedQuery& view : tables.source().format->descriptor().sql.queries) {
    if (!view.sql.empty()) {
      VARVE_TRY(out->execute(base::format("create temp view \"{}\" as {}", view.name, view.sql)));
    }
  }
  VARVE_ASSIGN(out->named_, named_tables(tables.source()));
  out->table_names_ = table_names(tables.source(), out->named_);
  // A text in double quotes that names nothing is a mistake, not a text.
  sqlite3_db_config(out->connection_, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
  sqlite3_db_config(out->connection_, SQLITE_DBCONFIG_DQS_DDL, 0, nullptr);
  sqlite3_db_config(out->connection_, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  sqlite3_limit(out->connection_, SQLITE_LIMIT_ATTACHED, 0);
  sqlite3_set_authorizer(out->connection_, authorize, nullptr);
  sqlite3_progress_handler(out->connection_, k_steps_per_poll, is_interrupted, nullptr);
  return out;
}

SqlConnection::~SqlConnection() {
  if (has_scratch_directory_) {  // the setting is the process's
    sqlite3_set_authorizer(connection_, nullptr, nullptr);
    sqlite3_exec(connection_, "pragma temp_store_directory = ''", nullptr, nullptr, nullptr);
  }
  sqlite3_close_v2(connection_);
}

Result<void> SqlConnection::add_named_tables(std::string_view statement,
                                             std::optional<std::string_view> extra_columns) {
  for (const NamedTable& table : named_) {
    if (!may_name(statement, table.name)) {
      continue;
    }
    VARVE_ASSIGN(auto tables,
                 StoreTables::open(extra_columns ? with_extra_columns(table.source, *extra_columns)
                                                 : table.source));
    VARVE_TRY(add_table(table.name, *opened_.emplace_back(std::move(tables)), table.kind));
  }
  return {};
}

Result<void> SqlConnection::add_table(const std::string& name, StoreTables& tables,
                                      TableKind kind) {
  shapes_[name] = &tables.shape(kind);
  return require_ok(query::add_table(connection_, name, tables, kind, observer_));
}

Result<void> SqlConnection::require_ok(int code) const {
  return code == SQLITE_OK ? Result<void>() : error(code);
}

Result<void> SqlConnection::execute(const std::string& text) {
  return require_ok(sqlite3_exec(connection_, text.c_str(), nullptr, nullptr, nullptr));
}

// What a scan failed with is the better story than SQLite's.
std::unexpected<Error> SqlConnection::error(int code, std::string_view statement) const {
  if (observer_.error) {
    return std::unexpected(*observer_.error);
  }
  const std::string text = sqlite3_errmsg(connection_);
  switch (code & 0xFF) {
    case SQLITE_NOMEM:
    case SQLITE_IOERR:
    case SQLITE_FULL:
    case SQLITE_CANTOPEN:
      return fail(ErrorCode::io, "sqlite", text);
    default:
      if (text.starts_with("no such table: ")) {
        return refuse(text + "; the tables are " + table_names_);
      }
      if (text.starts_with("no such column: ") || text.starts_with("cannot join using column")) {
        return refuse(text + known_columns(tables_.source(), statement, SqlEngine::sqlite) +
                      "; `describe TABLE` or pragma_table_xinfo has the types");
      }
      return refuse(text.starts_with("sql: ") ? text.substr(5) : text);
  }
}

Result<Statement> SqlConnection::prepare(std::string_view text) {
  sqlite3_stmt* raw = nullptr;
  const char* tail = nullptr;
  if (text.size() > INT32_MAX) {
    return refuse("the values of the parameters are too long");
  }
  if (text.find('\0') != std::string_view::npos) {
    return refuse("the statement contains a NUL byte");
  }
  observer_.names_collation = hidden_collations(text).in_row_values;
  if (depends_on_case_mapping(text) && watch_case_mapping(connection_, missed_case_) != SQLITE_OK) {
    return error(sqlite3_errcode(connection_));
  }
  const auto compile = [&] {
    return sqlite3_prepare_v2(connection_, text.data(), static_cast<int>(text.size()), &raw, &tail);
  };
  if (opened_.empty()) {
    if (auto log = log_with_number(tables_.source(), text)) {
      named_.push_back(*std::move(log));
    }
    VARVE_TRY(add_named_tables(
        text, may_name(text, "table_xinfo") ? std::nullopt : std::optional<std::string_view>("")));
  }
  int rc = compile();
  for (const auto extra : {std::optional(model::k_first_extra_columns), {}}) {
    if (rc == SQLITE_ERROR && !opened_.empty()) {
      VARVE_TRY(add_named_tables(text, extra));
      rc = compile();
    }
  }
  Statement statement(raw);
  if (rc != SQLITE_OK) {
    return error(rc, text);
  }
  if (!statement) {
    return refuse("no statement was given");
  }
  const auto rest = static_cast<int>(text.data() + text.size() - tail);
  sqlite3_stmt* second = nullptr;
  const int second_rc = sqlite3_prepare_v2(connection_, tail, rest, &second, nullptr);
  const Statement more(second);
  if (second_rc != SQLITE_OK || more) {
    return refuse("only one statement can be run at a time");
  }
  if (sqlite3_stmt_readonly(raw) == 0 || sqlite3_column_count(raw) == 0) {
    return refuse("only read-only statements are supported");
  }
  if (sqlite3_bind_parameter_count(raw) != 0) {
    return refuse("write a parameter as ?, :name or $name");
  }
  return statement;
}

Result<Statement> SqlConnection::prepare_substitute(std::string_view statement) {
  VARVE_ASSIGN(
      const auto text,
      replace_distinct_counts(connection_, statement, tables_.source().request.max_memory_bytes / 4,
                              observer_.error));
  sqlite3_stmt* raw = nullptr;
  // It fails if the statement refers to a subquery's column by the text of its expression.
  if (text) {
    sqlite3_prepare_v2(connection_, text->c_str(), -1, &raw, nullptr);
  }
  return Statement(raw);
}

void SqlConnection::warn(std::string_view text) {
  if (!text.empty() && std::ranges::count(warnings_, text) == 0) {
    warnings_.emplace_back(text);
  }
}

std::span<const std::string> SqlConnection::take_warnings() {
  warn(std::exchange(missed_case_, false) ? k_ascii_case_warning : "");
  if (std::exchange(scratch_.set_thrashes, false)) {
    warn(
        "this statement is slow because a set of distinct values exceeds half of --max-memory; "
        "raise that, write `group by`, or use --engine duckdb");
  }
  return std::span(warnings_).subspan(std::exchange(taken_warnings_, warnings_.size()));
}

SqlConnection::ColumnReads SqlConnection::reads_of(std::string_view statement) {
  ColumnReads reads;
  const auto note = [](void* out, int action, const char* table, const char* column, const char*,
                       const char*) {
    try {
      if (action == SQLITE_READ && table != nullptr && column != nullptr) {
        ++(*static_cast<ColumnReads*>(out))[{table, column}];
      }
      return authorize(nullptr, action, table, column, nullptr, nullptr);
    } catch (const std::bad_alloc&) {
      return SQLITE_DENY;
    }
  };
  sqlite3_set_authorizer(connection_, note, &reads);
  sqlite3_stmt* raw = nullptr;
  sqlite3_prepare_v2(connection_, statement.data(), static_cast<int>(statement.size()), &raw,
                     nullptr);
  sqlite3_finalize(raw);
  sqlite3_set_authorizer(connection_, authorize, nullptr);
  return reads;
}

Result<std::unique_ptr<SqlConnection>> SqlConnection::open_model(
    std::string_view statement, const std::vector<WithheldColumn>& withheld, Naming naming,
    SqlObserver& observer) const {
  VARVE_ASSIGN(auto model, open(tables_, observer));
  model->has_scratch_directory_ = false;  // this connection still needs the setting
  for (const auto& [name, shape] : shapes_) {
    std::vector<std::string> columns;
    for (const TableColumn& column : shape->columns) {
      if (!column.hidden || may_name(statement, column.name)) {
        columns.push_back(base::in_quotes(column.name) + " " + model::sqlite_type(column.type));
      }
    }
    for (const WithheldColumn& column : withheld) {
      if (column.table == name) {
        columns.push_back(column.quoted(naming));
      }
    }
    VARVE_TRY(model->execute(
        base::format("create table {}({})", base::in_quotes(name), base::join(columns, ","))));
  }
  return model;
}

Result<void> SqlConnection::check_names(std::string_view statement) {
  const SqlTokens tokens(statement, SqlEngine::sqlite);
  std::vector<WithheldColumn> withheld;
  std::vector<std::pair<std::string, std::string>> hidden;  // offered, but not part of `*`
  for (const NamedTable& table : named_) {
    if (shapes_.contains(table.name) && tokens.has_name(table.name)) {
      const Schema& offered = *shapes_.at(table.name)->schema;
      VARVE_TRY(add_withheld_columns(table, offered, withheld));
      for (const Field& field : offered.fields) {
        if (field.on_request && tokens.has_name(field.name)) {
          hidden.emplace_back(table.name, field.name);
        }
      }
    }
  }
  FindingList ignored(0);
  SqlObserver observer(ignored, nullptr);
  std::map<Naming, Result<std::unique_ptr<SqlConnection>>> models;
  const auto model_of = [&](Naming naming) -> SqlConnection* {
    if (!models.contains(naming)) {
      models.emplace(naming, open_model(statement, withheld, naming, observer));
    }
    return models.at(naming) ? models.at(naming)->get() : nullptr;
  };
  const auto compile = [&](std::string_view text, Naming naming) -> std::optional<std::string> {
    const SqlConnection* const model = model_of(naming);
    std::string program;
    for (const Instruction& now :
         model != nullptr ? program_of(model->connection_, text) : std::vector<Instruction>()) {
      program += base::format("{} {} {} {}\n", now.opcode, now.p1, now.p2, now.p3);
    }
    return program.empty() ? std::nullopt : std::optional(program);
  };
  warn(binding_warning(statement, SqlEngine::sqlite, withheld, compile));
  // A name also misses an offered column behind a `*`, and can then reach that of another table.
  if (SqlConnection* const plain = hidden.empty() ? nullptr : model_of(Naming::plain)) {
    ColumnReads ours = reads_of(statement);
    ColumnReads theirs = plain->reads_of(statement);
    for (const auto& [column, count] : ours) {
      if (count > theirs[column] &&
          std::ranges::count(hidden, column.second, &decltype(hidden)::value_type::second) != 0) {
        warn(base::format(
            "{1} is the column of {0} here, because `*` leaves out the columns on request; select "
            "it by name in the subquery, as in `select *, {1}`",
            column.first, column.second));
      }
    }
  }
  for (const auto& [naming, model] : models) {
    VARVE_TRY(model);
  }
  return {};
}

Result<StatementTrace> SqlConnection::check(std::string_view statement) {
  StatementTrace traced = trace(statement);
  VARVE_TRY(refuse_fault(traced.date_fault));
  VARVE_TRY(refuse_fault(traced.unit_fault));
  std::vector<const TableShape*> used;
  for (const auto& [table, shape] : observer_.shapes) {
    used.push_back(shape);
  }
  for (const std::string& text : misleading_comparisons(statement, SqlEngine::sqlite, used)) {
    warn(text);
  }
  for (const std::string& text : impossible_values(statement, SqlEngine::sqlite, used)) {
    warn(text);
  }
  for (const std::string& text : mistaken_identifiers(statement, SqlEngine::sqlite, used)) {
    warn(text);
  }
  for (const std::string& text : traced.warnings) {
    warn(text);
  }
  VARVE_TRY(check_names(statement));
  return traced;
}

ResultType SqlConnection::declared_type(sqlite3_stmt* statement, int column) const {
  const char* const table = sqlite3_column_table_name(statement, column);
  if (table == nullptr || !shapes_.contains(table)) {
    return {};
  }
  const Schema& schema = *shapes_.at(table)->schema;
  const int at = schema.find(sqlite3_column_origin_name(statement, column));
  const Field field = at < 0 ? Field() : schema.fields[static_cast<std::size_t>(at)];
  switch (field.type) {
    case ColumnType::text:
      return {ResultKind::text, field.text_list ? 1U : 0U};
    case ColumnType::bytes:
      return {ResultKind::bytes};
    case ColumnType::boolean:
      return {ResultKind::boolean};
    case ColumnType::uint64:
      return {ResultKind::unsigned_integer};
    default:
      return {};
  }
}

bool SqlConnection::only_counts(std::string_view statement) const {
  return query::only_counts(connection_, statement);
}

Result<bool> SqlConnection::step(sqlite3_stmt* statement) {
  const int rc = sqlite3_step(statement);
  if (rc == SQLITE_ROW || rc == SQLITE_DONE) {
    return rc == SQLITE_ROW;
  }
  return error(rc);
}

}  // namespace varve::query
