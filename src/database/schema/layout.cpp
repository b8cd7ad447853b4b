// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/layout.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/words.hpp"
#include "encoders/column_traits.hpp"
#include "exports/export_target.hpp"
#include "model/table_names.hpp"

namespace varve::database {

namespace {

// A lexicon may choose a name that a database or this layout reserves.
std::string free_table_name(const std::string& name) {
  const bool is_reserved = name == "accounts" ||
                           (name.contains('_') && base::lists_word("active pg pragma sqlite varve",
                                                                   name.substr(0, name.find('_'))));
  return is_reserved ? "record_" + name : name;
}

SqlType sql_type_of(const Field& field) {
  if (field.text_list) {
    return SqlType::list;
  }
  if (model::is_json_column(field)) {
    return SqlType::json;
  }
  switch (field.type) {
    case ColumnType::text:
    case ColumnType::bytes:  // no typed table has such a column
      return SqlType::text;
    case ColumnType::boolean:
      return SqlType::boolean;
    case ColumnType::timestamp_us:
      return SqlType::time;
    case ColumnType::uint8:
    case ColumnType::uint16:
    case ColumnType::uint32:
    case ColumnType::uint64:
    case ColumnType::int64:
      return SqlType::integer;
  }
  std::unreachable();
}

SqlColumn sql_column(const Schema& schema, std::string name) {
  const auto at = static_cast<std::size_t>(schema.find(name));
  const Field& field = schema.fields[at];
  if (base::lists_word("cmax cmin ctid tableoid xmax xmin", name)) {  // PostgreSQL's own
    while (schema.find(name) >= 0) {
      name.insert(0, "record_");
    }
  }
  const SqlType type = name == "uri" || name == "did" ? SqlType::key : sql_type_of(field);
  return {sql_name(std::move(name)), type, at};
}

void add_layout_column(DatabaseLayout::Table& table, const model::ChangeDecoder& decoder,
                       const ColumnEntry& entry, std::size_t field, bool is_retired) {
  table.columns.push_back({entry.name, entry.type(), field, is_retired});
  table.entry.columns.push_back(entry);
  if (entry.meaning == "cid" && !is_retired) {
    table.cid = entry.name;
    table.cid_field = field;
  } else if (entry.meaning == "invalid" && !is_retired) {
    table.validation = decoder.validation();
    table.validation.column = entry.name;
    table.validation_field = field;
    table.entry.rules = table.validation.digest;
    table.entry.effects = table.validation.effects;
    table.entry.formats_version = k_formats_version;
    table.entry.hides = table.validation.hides;
  }
}

void mark_references(DatabaseLayout::Table& table, const model::ChangeDecoder& decoder) {
  const model::TableDefinition definition = decoder.definition();
  for (SqlColumn& column : table.columns) {
    column.is_reference = definition.fields.at(column.field).is_reference;
  }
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
    return unmarked_table(table);
  }
  VARVE_TRY(database.run(base::format("create table {} ({})", base::in_quotes(table), columns)));
  return true;
}

}  // namespace

std::string column_definitions(const Database& database, std::span<const SqlColumn> columns) {
  std::string text;
  for (const SqlColumn& column : columns) {
    text += base::format("{}{} {}{}", text.empty() ? "" : ", ", base::in_quotes(column.name),
                         database.dialect().type(column.type),
                         column.type == SqlType::key ? " not null" : "");
  }
  return text;
}

Result<Database::Texts> stored_columns(Database& database, const std::string& table) {
  return database.run(std::string(database.dialect().columns_of), {table});
}

Result<bool> is_marked(Database& database, const std::string& table) {
  VARVE_ASSIGN(const auto indexes,
               database.run(std::string(database.dialect().indexes_of), {table}));
  return std::ranges::count(indexes, marking_index(table)) != 0;
}

Result<std::string> find_marked_table(Database& database, const std::string& name) {
  VARVE_ASSIGN(const bool has_that_name, is_marked(database, name));
  if (has_that_name) {
    return name;
  }
  VARVE_ASSIGN(const auto tables,
               database.run(std::string(database.dialect().table_of_index), {marking_index(name)}));
  return tables.empty() ? "" : tables.front();
}

Result<void> mark_table(Database& database, const std::string& table, std::string_view index) {
  VARVE_TRY(
      database.run(base::format("create index {} on {} {}", base::in_quotes(marking_index(table)),
                                base::in_quotes(table), index)));
  return {};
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

std::string stored_view_name(const std::string& prefix, const std::string& name) {
  return sql_name(prefix + "active_" + free_table_name(name));
}

std::string own_table_name(const std::string& prefix, std::string_view name) {
  return sql_name(prefix + std::string(name));
}

Result<StoredTables> read_listed_tables(Database& database, const std::string& prefix) {
  const std::string list = sql_name(prefix + "varve_columns");
  StoredTables tables;
  VARVE_ASSIGN(const bool has_list, is_marked(database, list));
  if (!has_list) {
    return tables;
  }
  VARVE_ASSIGN(const auto entries,
               database.query(base::format("select table_name, definition from {} "
                                           "where definition like 'uri %'",
                                           base::in_quotes(list))));
  for (const Database::Texts& entry : entries) {
    tables[entry[0]] = entry[1].substr(entry[1].rfind(' ') + 1);
  }
  return tables;
}

Result<StoredTables> read_stored_tables(Database& database, const std::string& prefix) {
  VARVE_ASSIGN(const StoredTables listed, read_listed_tables(database, prefix));
  StoredTables tables;
  for (const auto& [name, collection] : listed) {
    VARVE_ASSIGN(const bool exists, is_marked(database, name));
    if (exists) {
      tables[name] = collection;
    }
  }
  return tables;
}

std::vector<ColumnEntry> offered_entries(const model::ChangeDecoder& decoder) {
  const std::string verdict = decoder.validation().column;
  std::vector<ColumnEntry> entries;
  for (const Field& field : decoder.schema().fields) {
    const SqlColumn column = sql_column(decoder.schema(), field.name);
    entries.push_back({column.name, entries.empty()                      ? decoder.collection()
                                    : field.name == decoder.cid_column() ? "cid"
                                    : field.name == verdict ? "invalid"
                                                            : std::string(type_name(column.type))});
  }
  return entries;
}

DatabaseLayout::DatabaseLayout(const store::ChangeFeed& feed, std::string prefix)
    : accounts{sql_name(prefix + "accounts")}, prefix_(std::move(prefix)) {
  for (const Field& field : database_account_schema().fields) {
    accounts.columns.push_back(sql_column(database_account_schema(), field.name));
  }
  for (const store::FeedTable& source : feed.tables()) {
    Table& table = tables.emplace_back(Table{{stored_table_name(prefix_, source.name)},
                                             stored_view_name(prefix_, source.name),
                                             source.decoder->collection()});
    const std::vector<ColumnEntry> entries = offered_entries(*source.decoder);
    std::ranges::transform(entries, std::back_inserter(table.offered), &ColumnEntry::name);
    for (const std::string& field : source.columns) {
      const auto at = static_cast<std::size_t>(source.decoder->schema().find(field));
      add_layout_column(table, *source.decoder, entries[at], at, false);
    }
    mark_references(table, *source.decoder);
  }
}

Result<void> DatabaseLayout::Table::take_columns(const model::ChangeDecoder& decoder,
                                                 std::span<const BoundColumn> bound) {
  columns.clear();
  entry.columns.clear();
  std::size_t retired = 0;
  for (const auto& [column, new_name] : bound) {
    const auto at = decoder.schema().find(new_name.empty() ? model::retired_field_name(retired++)
                                                           : column.field);
    VARVE_ENSURE(at >= 0);
    add_layout_column(*this, decoder, column, static_cast<std::size_t>(at), new_name.empty());
  }
  mark_references(*this, decoder);
  VARVE_ENSURE(entry.find(cid) != nullptr && columns.front().field == store::k_feed_uri);
  VARVE_ENSURE(retired == 0 || validation.hides);
  return {};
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
    // The field's column can have another name, and the retired ones come last.
    const auto entry = std::ranges::find_if(table.entry.columns, [](const ColumnEntry& column) {
      return (column.field.empty() ? column.name : column.field) == "text" &&
             column.type() == SqlType::text;
    });
    if (entry != table.entry.columns.end()) {
      const auto text = table.columns.begin() + (entry - table.entry.columns.begin());
      table.searches = std::vector<query::TextSearch>(needles.begin(), needles.end());
      table.text_field = text->field;
      applies = true;
    }
  }
  return applies
             ? Result<void>()
             : exports::usage_error(
                   "--containing needs a table with the column text; check --table and --columns");
}

std::string DatabaseLayout::own(std::string_view name) const {
  return base::in_quotes(own_name(name));
}

std::string DatabaseLayout::own_name(std::string_view name) const {
  return own_table_name(prefix_, name);
}

// The concatenation hides the column's statistics from PostgreSQL. With more labels than rows, it
// would expect every row to have one, and read all labels for each page.
std::string DatabaseLayout::is_labeled(std::string_view subject) const {
  return base::format("exists (select 1 from {} varve_label where varve_label.uri = {} || '')",
                      own(k_labels_table), subject);
}

// PostgreSQL reads far more pages for one test of both values.
std::string DatabaseLayout::is_unlabeled(std::string_view alias) const {
  return base::format("not {} and not {}", is_labeled(base::format("{}.uri", alias)),
                      is_labeled(base::format("{}.did", alias)));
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

Result<void> DatabaseLayout::prepare_labels(Database& database) const {
  // A ban of a handle, or of a DID with a stray character, would hide nothing. One with a time in
  // seconds would end at once.
  constexpr std::int64_t k_min_expiry_us = 1'000'000'000'000'000;
  const SqlDialect& dialect = database.dialect();
  const char* const is_subject =
      dialect.replaces_views
          ? "uri ~ '^(did:[a-z]+:[!-.0-~]+|at://did:[a-z]+:[!-.0-~]+/[!-.0-~]+/[!-.0-~]+)$'"
          : "uri not glob '*[^!-~]*' and (uri glob 'did:[a-z]*:?*' and uri not glob '*/*' or uri "
            "glob 'at://did:[a-z]*:?*/?*/?*' and uri not glob '*/*/*/*/*/*')";
  const std::string columns = base::format(
      "src text not null, uri text not null constraint uri_is_a_did_or_a_record check ({3}), "
      "val text not null default '', expires_at {0} "
      "constraint expires_at_is_in_microseconds check (expires_at between {1} and {2}), "
      "noted_at {0}, primary key (uri, src, val)",
      dialect.type(SqlType::time), base::format_runtime(dialect.time_of, k_min_expiry_us),
      base::format_runtime(dialect.time_of, 1000 * k_min_expiry_us), is_subject);
  VARVE_ASSIGN(const bool is_new, prepare_own(database, k_labels_table, columns,
                                              "(expires_at) where expires_at is not null"));
  if (!is_new) {
    return {};
  }
  // Whoever could use the views so far must be able to read the table that they now consult.
  VARVE_ASSIGN(const auto readers,
               database.run(std::string(dialect.readers_of), {own_name("varve_rejected")}));
  for (const std::string& role : readers) {
    VARVE_TRY(database.run(base::format("grant select on {} to {}", own(k_labels_table), role)));
  }
  return {};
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
       base::format("{} (uri)", database.dialect().any_length)},
      {"varve_gaps", "noted_at text, description text primary key", "(noted_at)"},
      {"varve_gap_bounds", "bounds text primary key, state text not null", "(state)"},
      {"accounts", column_definitions(database, accounts.columns) + ", primary key (did)",
       "(did) where hidden"}};
  bool last_is_new = false;
  for (const auto& [name, columns, index] : fixed) {
    VARVE_ASSIGN(last_is_new, prepare_own(database, name, columns, index));
  }
  VARVE_TRY(prepare_labels(database));
  // It has no key, because a rejected one may be too long for an index.
  VARVE_ASSIGN(const auto keyless, database.run(std::string(database.dialect().lacks_identity),
                                                {sql_name(prefix_ + "varve_rejected")}));
  if (!keyless.empty()) {
    VARVE_TRY(database.run("alter table " + own("varve_rejected") + " replica identity full"));
  }
  // The row without a table names the archive; see other_prefixes.hpp.
  VARVE_ASSIGN(const auto kept, database.run("select distinct table_name from " +
                                             own("varve_columns") + " where table_name <> ''"));
  for (const std::string& name : kept) {
    VARVE_ASSIGN(const bool exists, is_marked(database, name));
    if (exists && std::ranges::count(tables, name, &Table::name) == 0) {
      return exports::usage_error(
          base::format("the database also has the table {}, which would go stale; name it with "
                       "--table, and pass --app if it has a lexicon, or drop it with its view",
                       name));
    }
    if (!exists) {
      for (const char* const list : {"varve_unconfirmed", "varve_rejected"}) {
        VARVE_TRY(
            database.run(base::format("delete from {} where table_name = $1", own(list)), {name}));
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

}  // namespace varve::database
