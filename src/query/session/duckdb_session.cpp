// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/duckdb_session.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/pipeline.hpp"
#include "base/reasons.hpp"
#include "base/words.hpp"
#include "io/unnamed_file.hpp"
#include "model/descriptor.hpp"
#include "model/extra_columns.hpp"
#include "model/table_options.hpp"
#include "query/duckdb_table.hpp"
#include "query/duckdb_text.hpp"
#include "query/named_tables.hpp"
#include "query/session/duckdb_files.hpp"
#include "query/session/duckdb_mentions.hpp"
#include "query/session/identifier_advice.hpp"
#include "query/session/sql_advice.hpp"

namespace varve::query {

namespace {

// The other optimizers may conclude something from a table being empty.
constexpr const char* k_optimizers_to_disable =
    "SELECT string_agg(name, ',') FROM duckdb_optimizers() WHERE name NOT IN "
    "('expression_rewriter', 'filter_pullup', 'filter_pushdown', 'cte_filter_pusher', "
    "'cte_inlining', 'unused_columns')";

// The number of rows in a whole log, as its headers and indexes state it. nullopt if they cannot
// tell, or show a fault or a gap, which only a scan reports.
std::optional<std::uint64_t> indexed_rows(StoreView& view, const ScanRequest& request) {
  if (request.strict || !request.predicate.empty() ||
      request.options.contains(model::k_active_only_option)) {
    return std::nullopt;
  }
  const auto plan = view.plan(request);  // only a format with indexes has one
  if (!plan || plan->find("gaps") != nullptr) {
    return std::nullopt;
  }
  const auto info = view.info();
  return info && info->detail.find("problems") == nullptr && info->detail.find("gaps") == nullptr
             ? info->records
             : std::nullopt;
}

bool has_one_version(const StoreSource& source) {
  if (!source.snapshot) {
    return false;
  }
  StatementSnapshot& shared = *source.snapshot;
  const base::MutexLock lock(shared.mutex);
  return shared.files != nullptr;
}

}  // namespace

std::string DuckdbSession::call_of_table(const std::string& name) {
  return base::in_quotes("varve_" + name) + "()";
}

Result<std::vector<std::string>> DuckdbSession::texts(const std::string& query) {
  output::DuckdbRows rows;
  VARVE_TRY(database_->start(query, rows));
  std::vector<std::string> found;
  for (;;) {
    VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
    if (chunk == nullptr) {
      return found;
    }
    output::DuckdbHandle vector = output::duckdb().data_chunk_get_vector(chunk, 0);
    for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk); ++row) {
      if (!output::duckdb_is_null_at(vector, row)) {
        found.emplace_back(output::duckdb_text_at(vector, row));
      }
    }
  }
}

Result<std::string> DuckdbSession::single_text(const std::string& query) {
  VARVE_ASSIGN(auto found, texts(query));
  return found.empty() ? std::string() : std::move(found.front());
}

Result<void> DuckdbSession::prepare(std::string_view statement) {
  statement_ = statement;
  if (statement.contains('\0')) {
    return fail(ErrorCode::invalid_argument, "sql", "sql: the statement contains a NUL byte");
  }
  // A readable path is writable too, and only these forms can carry more than a query.
  const std::string_view body = statement.substr(0, statement.find_last_not_of("; \t\r\n"));
  if (!source_.readable_paths.empty() && ((may_name(body, "explain") && may_name(body, "analy")) ||
                                          (may_name(body, "pivot") && body.contains(';')))) {
    return fail(
        ErrorCode::invalid_argument, "sql",
        "sql: with --allow-read, the statement must be a single query without EXPLAIN ANALYZE");
  }
  std::string older;  // a newer column on request must not change a statement that has these
  for (const std::string& name : base::split_words(model::k_first_extra_columns)) {
    older += may_name(statement, name) ? name + " " : "";
  }
  for (const std::string& extra : std::set<std::string>{"", older}) {
    VARVE_TRY(open(statement, extra));
    if (planned_ ||
        database_->run("DESCRIBE FROM query(" + base::in_quotes(statement, '\'') + ")")) {
      return {};
    }
  }
  return open(statement, statement);
}

Result<void> DuckdbSession::configure() {
  const auto set = [&](const char* name, const std::string& value) {
    return database_->run(base::format("SET {} = {}", name, value));
  };
  const ScanRequest& request = source_.request;
  const auto named = request.options.find("scratch-dir");
  std::string scratch = io::default_scratch_directory();
  if (named != request.options.end()) {
    scratch = named->second;
    VARVE_TRY(io::posix_file_system().open_directory(scratch));
  }
  // DuckDB creates the directory when it first spills, and removes it at the end.
  scratch += io::staging_name(io::system_environment(), "/varve-scratch-");
  VARVE_TRY(set("temp_directory", base::in_quotes(scratch, '\'')));
  const std::uint64_t limit_bytes = source_.duckdb_memory_bytes.value_or(
      request.max_memory_bytes == ScanRequest().max_memory_bytes ? 0 : request.max_memory_bytes);
  if (limit_bytes != 0) {
    constexpr std::uint64_t k_min_bytes_per_thread = std::uint64_t{64} << 20;
    VARVE_TRY(
        set("memory_limit",
            base::format("'{}B'", std::max(limit_bytes, k_min_bytes_per_thread *
                                                            base::thread_count(request.threads)))));
  }
  std::string files;
  std::string directories;
  for (const std::string& path : source_.readable_paths) {
    VARVE_ASSIGN(const auto identity, io::posix_file_system().identity_of(path));
    (identity.type == io::FileType::directory ? directories : files) +=
        base::in_quotes(path, '\'') + ",";
  }
  VARVE_TRY(set("allowed_paths", "[" + files + "]"));
  VARVE_TRY(set("allowed_directories", "[" + directories + "]"));
  return set("enable_external_access", "false");
}

Result<void> DuckdbSession::open(std::string_view statement, std::string_view extra_columns) {
  database_.reset();
  offered_.clear();
  withheld_.clear();
  VARVE_ASSIGN(database_,
               output::DuckdbDatabase::open(base::thread_count(source_.request.threads)));
  database_->allow_interruption();
  add_duckdb_text_functions(database_->connection());
  if (may_name(statement, "icontains")) {  // as in SQLite, a number or a list is searched as text
    VARVE_TRY(database_->run(
        "CREATE TEMP MACRO icontains(a, b) AS CASE "
        "WHEN typeof(a) = 'BLOB' THEN varve_icontains_blob(a::BLOB, b::VARCHAR) "
        "WHEN typeof(a) LIKE '%]' THEN system.main.icontains(to_json(a)::VARCHAR, b::VARCHAR) "
        "ELSE system.main.icontains(a::VARCHAR, b::VARCHAR) END"));
  }
  VARVE_TRY(add_tables(statement, extra_columns));
  // A DuckDB without its ICU extension has no such setting and uses UTC.
  static_cast<void>(database_->run("SET TimeZone = 'UTC'"));
  VARVE_TRY(configure());
  VARVE_TRY(check_names(statement));
  VARVE_TRY(push_down());
  return database_->run("SET lock_configuration = true");
}

Result<void> DuckdbSession::add_table(Offered offered) {
  const Offered& added = offered_.emplace_back(std::move(offered));
  const auto bind = [this, &added](output::DuckdbHandle) -> Result<DuckdbTable> {
    DuckdbTable table;
    table.open = [&added] { return added.tables; };
    table.opened = added.tables;
    table.kind = added.kind;
    table.predicate = added.use ? added.use->predicate : Predicate();
    table.terms_checked = true;
    table.reverse = added.reverse;
    table.enough_rows = added.enough_rows;
    table.continued = added.continued.get();
    table.found = [this](Finding finding) {
      const std::scoped_lock lock(mutex_);
      return observer_.found(std::move(finding));
    };
    table.ended = [this](const Result<Verdict>& verdict) {
      const std::scoped_lock lock(mutex_);
      scan_ended_ = true;
      if (verdict) {
        observer_.verdict = worse(observer_.verdict, *verdict);
      } else {
        observer_.error = verdict.error();
      }
    };
    return table;
  };
  if (!add_duckdb_table(database_->connection(), "varve_" + added.name, bind, nullptr)) {
    return fail(ErrorCode::io, "sql", "DuckDB rejected the table " + added.name);
  }
  return database_->run(base::format("CREATE VIEW {} AS FROM {}", base::in_quotes(added.name),
                                     call_of_table(added.name)));
}

Result<void> DuckdbSession::add_tables(std::string_view statement, std::string_view extra_columns) {
  const bool lists_tables =
      std::ranges::any_of(std::array{"tables", "views", "columns"},
                          [&](const char* word) { return may_name(statement, word); });
  const auto is_needed = [&](std::string_view name) {
    return lists_tables || may_name(statement, name);
  };
  VARVE_ASSIGN(const std::shared_ptr<StoreTables> own,
               StoreTables::open(with_extra_columns(source_, extra_columns)));
  if (const auto log = log_with_number(source_, statement)) {
    VARVE_TRY(add_withheld_columns(*log, *own->shape(log->kind).schema, withheld_));
  }
  for (const TableKind kind : k_table_kinds) {
    // The format's views are over the log and the state.
    if (kind == TableKind::log || kind == TableKind::state || is_needed(to_text(kind))) {
      VARVE_TRY(add_table({std::string(to_text(kind)), own, kind}));
    }
  }
  VARVE_ASSIGN(const auto named, named_tables(source_));
  table_names_ = table_names(source_, named);
  for (const NamedTable& table : named) {
    // Programs compare the list of tables, so `accounts` is in it only if the statement names it.
    if (table.name == "accounts" ? may_name(statement, table.name) : is_needed(table.name)) {
      VARVE_ASSIGN(auto tables, StoreTables::open(with_extra_columns(table.source, extra_columns)));
      if (SqlTokens(statement, SqlEngine::duckdb).has_name(table.name)) {
        VARVE_TRY(add_withheld_columns(table, *tables->shape(table.kind).schema, withheld_));
      }
      VARVE_TRY(add_table({table.name, std::move(tables), table.kind}));
    }
  }
  for (const model::NamedQuery& view : source_.format->descriptor().sql.queries) {
    if (!view.sql.empty() && is_needed(view.name)) {
      // A temporary view finds the temporary tables of the plan first.
      VARVE_TRY(database_->run(base::format("CREATE TEMP VIEW \"{}\" AS {}", view.name, view.sql)));
    }
  }
  return {};
}

// It hides the view, whose function DuckDB cannot put into a serialized plan.
Result<void> DuckdbSession::add_empty_table(const Offered& table,
                                            const std::vector<WithheldColumn>& added,
                                            Naming naming) {
  std::string columns = "*";
  for (const WithheldColumn& column : added) {
    columns += column.table == table.name ? ", NULL::VARCHAR AS " + column.quoted(naming) : "";
  }
  return database_->run(base::format("CREATE TEMP TABLE {} AS SELECT {} FROM {} LIMIT 0",
                                     base::in_quotes(table.name), columns,
                                     call_of_table(table.name)));
}

Result<void> DuckdbSession::check_names(std::string_view statement) {
  std::string checked(statement);
  if (!source_.readable_paths.empty() &&
      may_miss_column(SqlTokens(statement, SqlEngine::duckdb), withheld_)) {
    checked =
        without_files(statement, [&](const std::string& query) { return single_text(query); });
  }
  std::optional<Naming> defined;
  const auto plan_of = [&](std::string_view text, Naming naming) -> Result<std::string> {
    if (defined != naming) {
      VARVE_TRY(database_->run_all(std::exchange(defined, naming) ? "ROLLBACK; BEGIN" : "BEGIN"));
      for (const Offered& table : offered_) {
        VARVE_TRY(add_empty_table(table, withheld_, naming));
      }
    }
    return single_text(base::format("SELECT json_serialize_plan({}, optimize := false)",
                                    base::in_quotes(text, '\'')));
  };
  binding_warning_ = binding_warning(
      checked, SqlEngine::duckdb, withheld_, [&](std::string_view text, Naming naming) {
        const std::string plan = plan_of(text, naming).value_or("");
        return is_duckdb_plan(plan) ? std::optional(plan_without_names(plan)) : std::nullopt;
      });
  if (!defined) {
    return {};
  }
  return database_->run("ROLLBACK");
}

Result<std::string> DuckdbSession::optimized_plan(std::string_view statement) {
  return single_text(base::format("SELECT json_serialize_plan({}, optimize := true)",
                                  base::in_quotes(statement, '\'')));
}

Result<void> DuckdbSession::plan_over_empty_tables() {
  for (const Offered& table : offered_) {
    VARVE_TRY(add_empty_table(table));
  }
  VARVE_ASSIGN(const std::string others, single_text(k_optimizers_to_disable));
  // DuckDB 2.0 fails to serialize some recursive queries once it has removed unused columns.
  for (const std::string& disabled : {others, others + ",unused_columns"}) {
    VARVE_TRY(database_->run("SET disabled_optimizers = " + base::in_quotes(disabled, '\'')));
    VARVE_ASSIGN(plan_, optimized_plan(statement_));
    if (is_duckdb_plan(plan_)) {
      break;
    }
  }
  return {};
}

Result<void> DuckdbSession::separate_mentions() {
  // Mentions that are read apart must be of the same version of the store.
  if (!has_one_version(source_)) {
    return {};
  }
  std::set<std::string> repeated;
  for (const Offered& table : offered_) {
    const auto use = use_in_plan(plan_, table.name, table.shape());
    if (use && use->scans.size() > 1) {
      repeated.insert(table.name);
    }
  }
  if (repeated.empty()) {
    return {};
  }
  VARVE_ASSIGN(const std::string tree,
               single_text(base::format("SELECT json_serialize_sql({})",
                                        base::in_quotes(statement_, '\''))));
  RenamedStatement renamed = rename_mentions(statement_, tree, repeated);
  for (const TableMention& mention : renamed.mentions) {
    const Offered& table = *std::ranges::find(offered_, mention.table, &Offered::name);
    VARVE_TRY(add_table({mention.name, table.tables, table.kind}));
    VARVE_TRY(add_empty_table(offered_.back()));
  }
  VARVE_ASSIGN(std::string plan, optimized_plan(renamed.text));
  if (plan_without_names(plan) == plan_without_names(plan_)) {
    plan_ = std::move(plan);
    runnable_ = std::move(renamed.text);
  }
  return {};
}

Result<void> DuckdbSession::push_down() {
  runnable_ = statement_;
  // As a shared subquery, the outer side of a correlated one could not be narrowed. A DuckDB
  // without this setting plans it as a join anyway.
  const bool has_setting = database_->run("SET delim_join_as_cte = false").has_value();
  VARVE_TRY(database_->run("BEGIN"));
  planned_ = plan_over_empty_tables() && is_duckdb_plan(plan_);
  if (planned_) {
    VARVE_TRY(separate_mentions());
  } else {  // the statement reads everything, or fails with its own error
    VARVE_TRY(database_->run("ROLLBACK"));
  }
  VARVE_TRY(database_->run("RESET disabled_optimizers"));
  if (has_setting) {
    VARVE_TRY(database_->run("RESET delim_join_as_cte"));
  }
  if (!planned_) {
    return {};
  }
  for (Offered& table : offered_) {
    VARVE_TRY(database_->run("DROP TABLE temp.main." + base::in_quotes(table.name)));
    table.use = use_in_plan(plan_, table.name, table.shape());
  }
  VARVE_TRY(count_from_indexes(offered_.front()));
  conditions_ = key_conditions(plan_);
  // A URI or a DID selects fewer rows than a reference, and its column comes first.
  std::ranges::stable_sort(conditions_, {}, [](const KeyCondition& condition) {
    return std::pair(condition.by_column.size(), condition.by_column.begin()->first);
  });
  return narrow_by_keys(KeySources::constants);
}

// If the statement uses no column of the log, only the number of its rows matters.
Result<void> DuckdbSession::count_from_indexes(Offered& log) {
  if (!log.use || std::ranges::count(log.use->columns, true) != 0) {
    return {};
  }
  VARVE_ASSIGN(const auto view, log.tables->view());
  const auto rows = indexed_rows(*view, source_.request);
  if (!rows) {
    return {};
  }
  log.counted = true;
  return database_->run(
      base::format("CREATE OR REPLACE VIEW log AS SELECT none.* FROM (FROM {} LIMIT 0) AS none "
                   "RIGHT JOIN range({}) ON false",
                   call_of_table(log.name), *rows));
}

Result<std::vector<PlannedScan>> DuckdbSession::scans() {
  std::vector<PlannedScan> scans;
  for (const SharedScan& shared : shared_scans()) {
    const Offered& table = *shared.mentions.front();
    for (const Predicate& predicate : table.lookups.value_or(std::vector{shared.use.predicate})) {
      PlannedScan& scan = scans.emplace_back();
      scan.table = table.kind;
      scan.predicate = predicate;
      for (std::size_t i = 0; i < shared.use.columns.size(); ++i) {
        if (shared.use.columns[i]) {
          scan.columns.push_back(table.shape().columns[i].name);
        }
      }
      const TableRequest request{
          .columns = shared.use.columns, .predicate = predicate, .terms_checked = true};
      VARVE_ASSIGN(scan.plan, table.tables->plan(table.kind, request));
    }
  }
  return scans;
}

std::vector<std::string> DuckdbSession::doubts() const {
  std::vector<const TableShape*> used;
  for (const Offered& table : offered_) {
    if (table.use) {
      used.push_back(&table.shape());
    }
  }
  std::vector<std::string> doubts =
      misleading_comparisons(statement_, SqlEngine::duckdb, {&offered_.front().shape()});
  // A statement that reads a file has no plan, which would show the tables that it uses.
  std::vector<const TableShape*> perhaps_used;
  for (const Offered& table : offered_) {
    if (table.use || !planned_) {
      perhaps_used.push_back(&table.shape());
    }
  }
  for (std::string& text : mistaken_identifiers(statement_, SqlEngine::duckdb, perhaps_used)) {
    doubts.push_back(std::move(text));
  }
  for (std::string& text : impossible_values(statement_, SqlEngine::duckdb, used)) {
    doubts.push_back(std::move(text));
  }
  if (!binding_warning_.empty()) {
    doubts.push_back(binding_warning_);
  }
  return doubts;
}

bool DuckdbSession::may_have_text(std::string_view part) const {
  return !planned_ || plan_has_text(plan_, part);
}

void DuckdbSession::report_findings() {
  const std::scoped_lock lock(mutex_);
  for (Finding& finding : std::exchange(held_.findings(), {})) {
    findings_.add(std::move(finding));
  }
}

Result<Verdict> DuckdbSession::finish(const Result<void>& outcome) {
  database_.reset();
  report_findings();
  if (outcome) {
    return observer_.verdict;
  }
  if (observer_.error || outcome.error().reason != reasons::k_duckdb) {
    return std::unexpected(observer_.error.value_or(outcome.error()));
  }
  // On one line, and without DuckDB's quotation of the statement's wrapper.
  std::string message = outcome.error().message;
  message.resize(std::min(message.size(), message.find("\n\nLINE ")));
  if (message.contains("Catalog Error: Table with name")) {
    message = message.substr(0, message.find_first_of("!\n")) + "; the tables are " + table_names_;
  } else if (message.contains("Referenced column") || message.contains("have a column named") ||
             message.contains("side of join")) {
    if (const auto known = known_columns(source_, statement_, SqlEngine::duckdb); !known.empty()) {
      message = message.substr(0, message.find_first_of("!\n")) + known;
    }
  }
  std::ranges::replace(message, '\n', ' ');
  std::erase(message, '\t');
  if (message.contains("Out of Memory")) {
    // DuckDB's own advice names settings that a statement cannot change here.
    return fail(ErrorCode::limit, "sql",
                message.substr(0, message.find("  Possible solutions")) +
                    "; raise DuckDB's limit with --duckdb-memory (duckdb_memory_bytes in Python)");
  }
  return fail(ErrorCode::invalid_argument, "sql", message);
}

}  // namespace varve::query
