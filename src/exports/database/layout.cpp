// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/database/layout.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/checksum.hpp"
#include "base/in_quotes.hpp"
#include "base/words.hpp"
#include "encoders/column_traits.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

namespace {

// PostgreSQL would cut a longer name, and so could make two of them equal.
std::string sql_name(std::string name) {
  constexpr std::size_t k_max_bytes = 63;
  if (name.size() > k_max_bytes) {
    const std::string hash = fmt::format("_{:016x}", base::xxh3_64(base::as_bytes(name)));
    name.replace(k_max_bytes - hash.size(), name.npos, hash);
  }
  return name;
}

// A lexicon may choose a name that a database or this layout reserves.
std::string free_table_name(const std::string& name) {
  const bool is_reserved = name == "accounts" ||
                           (name.contains('_') && base::lists_word("active pg pragma sqlite varve",
                                                                   name.substr(0, name.find('_'))));
  return is_reserved ? "record_" + name : name;
}

SqlColumn sql_column(const Schema& schema, std::string name) {
  const auto at = static_cast<std::size_t>(schema.find(name));
  const Field& field = schema.fields[at];
  if (base::lists_word("cmax cmin ctid tableoid xmax xmin", name)) {  // PostgreSQL's own
    while (schema.find(name) >= 0) {
      name.insert(0, "record_");
    }
  }
  const SqlType type = name == "uri" || name == "did"           ? SqlType::key
                       : field.text_list                        ? SqlType::list
                       : model::is_json_column(field)           ? SqlType::json
                       : field.type == ColumnType::text         ? SqlType::text
                       : field.type == ColumnType::boolean      ? SqlType::boolean
                       : field.type == ColumnType::timestamp_us ? SqlType::time
                                                                : SqlType::integer;
  return {sql_name(std::move(name)), type, at};
}

// What varve_columns says about a column: its name, and what its values mean.
std::string column_entry(const DatabaseLayout::Table& table, const SqlColumn& column) {
  constexpr std::array k_types{"key", "text", "integer", "boolean", "time", "list", "json"};
  return fmt::format("{} {}", column.name,
                     column.name == "uri"       ? table.collection.c_str()
                     : column.name == table.cid ? "cid"
                     : column.name == table.validation.column
                         ? "invalid"
                         : k_types.at(static_cast<std::size_t>(column.type)));
}

// The further entry of a column that has only nulls. Release 0.4 skips it, since it has no name.
std::string unfilled_entry(const std::string& column) { return " unfilled " + column; }

// Further entries without a name: the rules with which all rows were checked, as far as the archive
// had them, and that the view omits the invalid ones.
std::string rules_entry(const DatabaseLayout::Table& table) {
  return " rules " + table.validation.digest;
}
constexpr const char* k_hiding_entry = " hides invalid";

std::string column_definitions(const Database& database, std::span<const SqlColumn> columns) {
  std::string text;
  for (const SqlColumn& column : columns) {
    text += fmt::format("{}{} {}{}", text.empty() ? "" : ", ", base::in_quotes(column.name),
                        database.dialect().type(column.type),
                        column.type == SqlType::key ? " not null" : "");
  }
  return text;
}

std::string marking_index(const std::string& table) { return sql_name("varve_index_" + table); }

std::unexpected<Error> not_varves(const std::string& what, std::string_view remedy) {
  auto refusal = fail(
      ErrorCode::io, "foreign-table",
      fmt::format("the database has {}, which Varve did not create; rename it{}", what, remedy));
  refusal.error().system_errno = EEXIST;
  return refusal;
}
constexpr std::string_view k_prefix_remedy = ", or give Varve's tables other names with --prefix";

Result<Database::Texts> stored_columns(Database& database, const std::string& table) {
  return database.run(std::string(database.dialect().columns_of), {table});
}

Result<bool> is_marked(Database& database, const std::string& table) {
  VARVE_ASSIGN(const auto indexes,
               database.run(std::string(database.dialect().indexes_of), {table}));
  return std::ranges::count(indexes, marking_index(table)) != 0;
}

Result<void> mark_table(Database& database, const std::string& table, std::string_view index) {
  VARVE_TRY(
      database.run(fmt::format("create index {} on {} {}", base::in_quotes(marking_index(table)),
                               base::in_quotes(table), index)));
  return {};
}

// It precedes the check of the columns, whose advice would destroy those of the table's own type.
Result<void> check_record_type(const DatabaseLayout::Table& table, const Database::Texts& entries) {
  const std::string wanted = column_entry(table, table.columns.front());
  for (const std::string& entry : entries) {
    if (entry.starts_with("uri ") && entry != wanted) {
      return usage_error(fmt::format(
          "the table {} has `{}`, but the lexicon now gives `{}`; pass the lexicon of its own "
          "record type with --lexicon or a feed's --app, or start new tables with --prefix",
          table.name, entry, wanted));
    }
  }
  return {};
}

// A view keeps its table's columns from being dropped.
std::string column_remedy(const DatabaseLayout::Table& table) {
  return fmt::format(
      "drop or rename the column, after dropping the view {}, which the next start creates again",
      table.view);
}

// False if Varve's table exists already.
Result<bool> create_own_table(Database& database, const std::string& table,
                              const std::string& columns) {
  VARVE_ASSIGN(const bool exists, is_marked(database, table));
  if (exists) {
    return false;
  }
  VARVE_ASSIGN(const auto foreign, stored_columns(database, table));
  if (!foreign.empty()) {
    return not_varves(fmt::format("a table {} without the index {}", table, marking_index(table)),
                      k_prefix_remedy);
  }
  VARVE_TRY(database.run(fmt::format("create table {} ({})", base::in_quotes(table), columns)));
  return true;
}

}  // namespace

std::string SqlTable::column_list() const {
  std::string text;
  for (const SqlColumn& column : columns) {
    base::append_in_quotes(text.append(text.empty() ? "" : ", "), column.name);
  }
  return text;
}

std::string SqlRow::key() const {
  std::string scratch;
  return std::string(stored_key(batch->columns.front().bytes(row), scratch));
}

std::uint64_t SqlRow::seq() const {
  return batch->columns[store::k_feed_seq].value<std::uint64_t>(row);
}

Failure failure_of(const Error& error) {
  const bool passes = error.reason == k_database_full || error.reason == k_broken_trigger ||
                      (error.code == ErrorCode::locked && error.reason != k_second_exporter);
  return error.reason == k_rejected_row       ? Failure::bad_row
         : error.reason == k_lost_transaction ? Failure::lost_transaction
         : passes                             ? Failure::unavailable
                                              : Failure::lasting;
}

void blame_trigger(Error& error, std::string_view trigger) {
  error.reason = k_broken_trigger;
  error.message = fmt::format(
      "the trigger {} is broken: {}; correct or drop it, and the tables catch up from the archive",
      trigger, error.message);
}

std::string_view stored_key(std::string_view key, std::string& scratch) {
  if (!key.contains('\0')) {
    return output::as_valid_utf8(key, scratch);
  }
  scratch.clear();
  base::append_json_bytes(scratch, base::as_bytes(key));
  return scratch;
}

const Schema& database_account_schema() {
  static const Schema schema{{
      {.name = "did"},
      {.name = "handle", .nullable = true},
      {.name = "active", .type = ColumnType::boolean, .nullable = true},
      {.name = "status", .nullable = true},
      {.name = "hidden", .type = ColumnType::boolean},
      {.name = "seq", .type = ColumnType::uint64},
      {.name = "witnessed_at", .type = ColumnType::timestamp_us},
  }};
  return schema;
}

std::string stored_table_name(const std::string& prefix, const std::string& name) {
  return sql_name(prefix + free_table_name(name));
}

std::string own_table_name(const std::string& prefix, std::string_view name) {
  return sql_name(prefix + std::string(name));
}

Result<StoredTables> read_stored_tables(Database& database, const std::string& prefix) {
  const std::string list = sql_name(prefix + "varve_columns");
  StoredTables tables;
  VARVE_ASSIGN(const bool has_list, is_marked(database, list));
  if (!has_list) {
    return tables;
  }
  VARVE_ASSIGN(const auto entries,
               database.run(fmt::format("select table_name || ' ' || definition from {} "
                                        "where definition like 'uri %'",
                                        base::in_quotes(list))));
  for (const std::string& entry : entries) {
    const std::string name = entry.substr(0, entry.find(' '));
    VARVE_ASSIGN(const bool exists, is_marked(database, name));
    if (exists) {
      tables[name] = entry.substr(entry.rfind(' ') + 1);
    }
  }
  return tables;
}

DatabaseLayout::DatabaseLayout(const store::ChangeFeed& feed, std::string prefix)
    : accounts{sql_name(prefix + "accounts")}, prefix_(std::move(prefix)) {
  for (const Field& field : database_account_schema().fields) {
    accounts.columns.push_back(sql_column(database_account_schema(), field.name));
  }
  for (const store::FeedTable& source : feed.tables()) {
    const std::string name = free_table_name(source.name);
    tables.push_back({{stored_table_name(prefix_, source.name)},
                      sql_name(prefix_ + "active_" + name),
                      source.decoder->collection(),
                      sql_name(source.decoder->cid_column())});
    tables.back().cid_field =
        sql_column(source.decoder->schema(), source.decoder->cid_column()).field;
    const model::Validation validation = source.decoder->validation();
    for (const std::string& column : source.columns) {
      tables.back().columns.push_back(sql_column(source.decoder->schema(), column));
      if (column == validation.column) {
        tables.back().validation = validation;
      }
    }
  }
}

bool DatabaseLayout::Table::keeps(const SqlRow& row) const {
  const auto& text = row.batch->columns[text_field];
  return searches.empty() || std::ranges::any_of(searches, [&](const query::TextSearch& search) {
           return !text.is_null(row.row) && search.found_in(text.bytes(row.row));
         });
}

std::string_view DatabaseLayout::Table::cid_of(const SqlRow& row) const {
  const Column& cids = row.batch->columns[cid_field];
  return cids.is_null(row.row) ? "" : cids.bytes(row.row);
}

Result<void> DatabaseLayout::select_texts(const std::vector<std::string>& needles) {
  bool applies = needles.empty();
  for (Table& table : tables) {
    const auto text = std::ranges::find(table.columns, "text", &SqlColumn::name);
    if (text != table.columns.end() && text->type == SqlType::text) {
      table.searches = std::vector<query::TextSearch>(needles.begin(), needles.end());
      table.text_field = text->field;
      applies = true;
    }
  }
  return applies
             ? Result<void>()
             : usage_error(
                   "--containing needs a table with the column text; check --table and --columns");
}

std::string DatabaseLayout::own(std::string_view name) const {
  return base::in_quotes(own_name(name));
}

std::string DatabaseLayout::own_name(std::string_view name) const {
  return own_table_name(prefix_, name);
}

Result<bool> DatabaseLayout::has_own(Database& database, std::string_view name) const {
  return is_marked(database, own_name(name));
}

Result<bool> DatabaseLayout::prepare_own(Database& database, std::string_view name,
                                         const std::string& columns, std::string_view index) const {
  const std::string table = own_name(name);
  VARVE_ASSIGN(const bool is_new, create_own_table(database, table, columns));
  if (is_new) {
    VARVE_TRY(mark_table(database, table, index));
  }
  return is_new;
}

Result<bool> DatabaseLayout::prepare(Database& database) const {
  const std::array<std::string, 3> fixed[] = {
      {"varve_place", "cursor text not null, filters text not null, layout integer primary key",
       "(layout)"},
      {"varve_columns", "table_name text, definition text, primary key (table_name, definition)",
       "(table_name)"},
      {"varve_unconfirmed", "table_name text, uri text, did text, primary key (uri, table_name)",
       "(did)"},
      {"varve_rejected", "table_name text, uri text, action text, reason text",
       fmt::format("{} (uri)", database.dialect().any_length)},
      {"varve_gaps", "noted_at text, description text primary key", "(noted_at)"},
      {"varve_gap_bounds", "bounds text primary key, state text not null", "(state)"},
      {"accounts", column_definitions(database, accounts.columns) + ", primary key (did)",
       "(did) where hidden"}};
  bool last_is_new = false;
  for (const auto& [name, columns, index] : fixed) {
    VARVE_ASSIGN(last_is_new, prepare_own(database, name, columns, index));
  }
  // It has no key, because a rejected one may be too long for an index.
  VARVE_ASSIGN(const auto keyless, database.run(std::string(database.dialect().lacks_identity),
                                                {sql_name(prefix_ + "varve_rejected")}));
  if (!keyless.empty()) {
    VARVE_TRY(database.run("alter table " + own("varve_rejected") + " replica identity full"));
  }
  VARVE_ASSIGN(const auto kept,
               database.run("select distinct table_name from " + own("varve_columns")));
  for (const std::string& name : kept) {
    VARVE_ASSIGN(const bool exists, is_marked(database, name));
    if (exists && std::ranges::count(tables, name, &Table::name) == 0) {
      return usage_error(
          fmt::format("the database also has the table {}, which would go stale; name it with "
                      "--table, or drop it",
                      name));
    }
    if (!exists) {
      for (const char* const list : {"varve_unconfirmed", "varve_rejected"}) {
        VARVE_TRY(
            database.run(fmt::format("delete from {} where table_name = $1", own(list)), {name}));
      }
    }
  }
  return last_is_new;
}

Result<Database::Texts> DatabaseLayout::other_schemas(Database& database) const {
  return database.run(std::string(database.dialect().schemas_with),
                      {marking_index(sql_name(prefix_ + "varve_place"))});
}

Result<bool> DatabaseLayout::has(Database& database, const Table& table) {
  return is_marked(database, table.name);
}

// The other entries remain, because they show that the table's view is Varve's.
Result<bool> DatabaseLayout::forget_dropped_tables(Database& database) const {
  const std::string of_types = own("varve_columns") + " where definition like 'uri %'";
  VARVE_ASSIGN(const auto names, database.run("select table_name from " + of_types));
  bool has_dropped = false;
  for (const std::string& name : names) {
    if (std::ranges::count(tables, name, &Table::name) == 0) {
      VARVE_TRY(database.run("delete from " + of_types + " and table_name = $1", {name}));
      has_dropped = true;
    }
  }
  return has_dropped;
}

Result<Database::Texts> DatabaseLayout::omitted_fields(Database& database, const Table& table,
                                                       const Schema& source) const {
  Database::Texts omitted;
  VARVE_ASSIGN(const bool exists, has(database, table));
  if (!exists) {
    return omitted;
  }
  VARVE_ASSIGN(const auto stored, stored_columns(database, table.name));
  VARVE_ASSIGN(const auto entries, database.run("select definition from " + own("varve_columns") +
                                                    " where table_name = $1",
                                                {table.name}));
  for (const Field& field : source.fields) {
    const SqlColumn column = sql_column(source, field.name);
    if (std::ranges::count(table.columns, column.name, &SqlColumn::name) == 0 &&
        std::ranges::count(stored, column.name) != 0 &&
        std::ranges::count(entries, column_entry(table, column)) != 0) {
      omitted.push_back(field.name);
    }
  }
  return omitted;
}

Result<void> DatabaseLayout::add_entry(Database& database, const Table& table,
                                       const std::string& entry) const {
  VARVE_TRY(database.run(
      fmt::format("insert into {} values ($1, $2) on conflict do nothing", own("varve_columns")),
      {table.name, entry}));
  return {};
}

Result<DatabaseLayout::Need> DatabaseLayout::prepare(Database& database, const Table& table) const {
  const std::string of_table = own("varve_columns") + " where table_name = $1";
  VARVE_ASSIGN(const auto entries,
               database.run("select definition from " + of_table, {table.name}));
  if (entries.empty()) {
    VARVE_ASSIGN(const auto view, stored_columns(database, table.view));
    if (!view.empty()) {
      return not_varves("a table or view " + table.view, k_prefix_remedy);
    }
  }
  VARVE_ASSIGN(const bool is_new,
               create_own_table(database, table.name, column_definitions(database, table.columns)));
  VARVE_ASSIGN(const auto stored, stored_columns(database, table.name));
  if (!is_new) {
    VARVE_TRY(check_record_type(table, entries));
  }
  const auto is_unfilled = [&](const std::string& name) {
    return !is_new && std::ranges::count(entries, unfilled_entry(name)) != 0;
  };
  Database::Texts renewed;
  for (const std::string& entry : entries) {
    const std::string name = entry.substr(0, entry.find(' '));
    const auto wanted = std::ranges::find(table.columns, name, &SqlColumn::name);
    if (is_new || std::ranges::count(stored, name) == 0) {
      continue;
    }
    if (wanted == table.columns.end() && is_unfilled(name)) {
      renewed.insert(renewed.end(), {entry, unfilled_entry(name)});  // nulls cannot go stale
      continue;
    }
    if (wanted == table.columns.end()) {
      return usage_error(
          fmt::format("the database also has the column {}.{}, which would go "
                      "stale; name it with --columns, or {}",
                      table.name, name, column_remedy(table)));
    }
    if (entry == name + " invalid" && !table.validation.column.empty() &&
        table.validation.column != name) {
      return usage_error(
          fmt::format("the lexicon now has its own field `{1}`, so the reasons in {0}.{1} move to "
                      "a new column {2}; {3}",
                      table.name, name, table.validation.column, column_remedy(table)));
    }
    if (column_entry(table, *wanted) != entry) {
      return usage_error(fmt::format("the table {} has `{}`, but the lexicon now gives `{}`; {}",
                                     table.name, entry, column_entry(table, *wanted),
                                     column_remedy(table)));
    }
  }
  Need need = is_new ? Need::first_load : Need::nothing;
  for (const SqlColumn& column : table.columns) {
    renewed.push_back(column_entry(table, column));
    const bool is_absent = std::ranges::count(stored, column.name) == 0;
    if (is_absent) {
      VARVE_TRY(
          database.run(fmt::format("alter table {} add column {}", base::in_quotes(table.name),
                                   column_definitions(database, {&column, 1}))));
    } else if (!is_new && std::ranges::count(entries, renewed.back()) == 0) {
      return not_varves(fmt::format("a column {}.{}", table.name, column.name), "");
    }
    if (is_absent || is_unfilled(column.name)) {
      need = Need::new_columns;
      renewed.push_back(unfilled_entry(column.name));
    }
  }
  const bool had_hiding_view = std::ranges::count(entries, k_hiding_entry) != 0;
  const ViewChange change = had_hiding_view != table.validation.hides ? ViewChange::condition
                            : need != Need::nothing                   ? ViewChange::columns
                                                                      : ViewChange::none;
  if (table.validation.hides) {
    renewed.emplace_back(k_hiding_entry);
  }
  if (!table.validation.column.empty()) {
    if (is_new || std::ranges::count(entries, rules_entry(table)) != 0) {
      renewed.push_back(rules_entry(table));
    } else {
      need = Need::new_columns;
    }
  }
  VARVE_TRY(database.run("delete from " + of_table, {table.name}));
  for (const std::string& entry : renewed) {
    VARVE_TRY(add_entry(database, table, entry));
  }
  VARVE_TRY(add_view(database, table, change));
  return need;
}

Result<void> DatabaseLayout::mark_filled(Database& database, const Table& table) const {
  for (const SqlColumn& column : table.columns) {
    VARVE_TRY(database.run(
        "delete from " + own("varve_columns") + " where table_name = $1 and definition = $2",
        {table.name, unfilled_entry(column.name)}));
  }
  if (table.validation.column.empty()) {
    return {};
  }
  return add_entry(database, table, rules_entry(table));
}

Result<void> DatabaseLayout::add_indexes(Database& database, const Table& table) {
  VARVE_TRY(database.run(fmt::format(fmt::runtime(database.dialect().add_key),
                                     base::in_quotes(table.name),
                                     base::in_quotes(sql_name("varve_key_" + table.name)))));
  return mark_table(database, table.name, "(did)");
}

Result<void> DatabaseLayout::add_view(Database& database, const Table& table,
                                      ViewChange change) const {
  if (change == ViewChange::condition && !database.dialect().replaces_views) {
    VARVE_TRY(database.run("drop view if exists " + base::in_quotes(table.view)));
  }
  VARVE_ASSIGN(const auto shown, stored_columns(database, table.view));
  VARVE_ASSIGN(const auto stored, stored_columns(database, table.name));
  if (!shown.empty() && change == ViewChange::none) {
    return {};
  }
  // PostgreSQL's view keeps the old name of a column that was renamed, and cannot be replaced so.
  for (std::size_t i = 0; i < shown.size() && shown.size() < stored.size(); ++i) {
    if (shown[i] != stored[i]) {
      VARVE_TRY(database.run(fmt::format("alter table {} rename column {} to {}",
                                         base::in_quotes(table.view), base::in_quotes(shown[i]),
                                         base::in_quotes(stored[i]))));
    }
  }
  VARVE_TRY(database.run(fmt::format(
      "{} {} as select t.* from {} t "
      "where not exists (select 1 from {} a where a.did = t.did and a.hidden) and not exists "
      "(select 1 from {} r where r.uri = t.uri and r.action = 'delete'){}",
      database.dialect().create_view, base::in_quotes(table.view), base::in_quotes(table.name),
      own("accounts"), own("varve_rejected"),
      table.validation.hides ? " and t." + base::in_quotes(table.validation.column) + " is null"
                             : "")));
  return {};
}

}  // namespace varve::exports
