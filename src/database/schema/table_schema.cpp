// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads what a database has of one table of records, and runs the steps of its plan
// (schema_plan.hpp).

#include <algorithm>
#include <set>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/schema/index_plan.hpp"
#include "database/schema/layout.hpp"
#include "database/schema/views.hpp"
#include "model/nested_origin.hpp"

namespace varve::database {

namespace {

// A renamed table or column keeps the names of its indexes.
Result<std::string> free_index_name(Database& database, const std::string& basis) {
  for (std::set<std::string> taken;;) {
    const std::string name = free_name(basis, taken);
    VARVE_ASSIGN(const auto found, database.run(std::string(database.dialect().has_index), {name}));
    if (found.empty()) {
      return base::in_quotes(name);
    }
    taken.insert(name);
  }
}

// The user may have dropped a retired column, and given its name to the successor NAME_TYPE.
Result<void> follow_replaced_columns(Database& database, const std::string& table,
                                     StoredTable& stored) {
  const SqlDialect& dialect = database.dialect();
  for (ColumnEntry& missing : stored.entry.columns) {
    const auto replaced =
        std::ranges::find(stored.entry.columns, missing.field, &ColumnEntry::name);
    if (stored.has(missing.name) || replaced == stored.entry.columns.end() ||
        dialect.type(replaced->type()) == dialect.type(missing.type())) {
      continue;
    }
    VARVE_ASSIGN(const auto has_its_type,
                 database.run(std::string(dialect.has_type),
                              {table, replaced->name, std::string(dialect.type(missing.type()))}));
    if (!has_its_type.empty()) {
      std::swap(missing.name, replaced->name);
    }
  }
  return {};
}

}  // namespace

Result<Database::Texts> read_entry_lines(Database& database, const std::string& prefix,
                                         const std::string& table) {
  return database.run(base::format("select definition from {} where table_name = $1",
                                   base::in_quotes(own_table_name(prefix, "varve_columns"))),
                      {table});
}

Result<StoredTable> read_stored_table(Database& database, const std::string& prefix,
                                      const DatabaseLayout::Table& table) {
  StoredTable stored;
  VARVE_ASSIGN(const bool has_entries,
               is_marked(database, own_table_name(prefix, "varve_columns")));
  if (!has_entries) {
    return stored;
  }
  VARVE_ASSIGN(const auto lines, read_entry_lines(database, prefix, table.name));
  stored.entry = TableEntry::parse(lines);
  // Release 0.9 removes the line with that version, and has left these columns null in its rows.
  if (stored.entry.formats_version == 1) {
    for (ColumnEntry& column : stored.entry.columns) {
      column.is_unfilled |= column.path.starts_with(model::k_nested_origin);
    }
  }
  VARVE_ASSIGN(stored.is_varves, is_marked(database, table.name));
  VARVE_ASSIGN(stored.columns, stored_columns(database, table.name));
  // SQLite cannot read the view of a dropped table.
  if (stored.is_varves || lines.empty()) {
    VARVE_ASSIGN(const auto shown, stored_columns(database, table.view));
    stored.has_view = !shown.empty();
  }
  if (stored.is_varves) {
    VARVE_ASSIGN(const auto indexed,
                 database.run(std::string(database.dialect().indexed_columns), {table.name}));
    stored.indexed.insert(indexed.begin(), indexed.end());
    VARVE_TRY(follow_replaced_columns(database, table.name, stored));
  }
  if (stored.has_view && std::ranges::any_of(stored.entry.columns, &ColumnEntry::is_unfilled)) {
    VARVE_ASSIGN(const auto viewed, viewed_columns(database, table.view, table.name));
    stored.viewed.insert(viewed.begin(), viewed.end());
  }
  return stored;
}

Result<void> DatabaseLayout::store_entry(Database& database, const Table& table,
                                         const TableEntry& entry) const {
  VARVE_ASSIGN(const auto before, read_entry_lines(database, prefix_, table.name));
  std::set<std::string> added = entry.lines();
  const std::string list = own("varve_columns");
  for (const std::string& line : before) {
    if (added.erase(line) == 0) {
      VARVE_TRY(database.run("delete from " + list + " where table_name = $1 and definition = $2",
                             {table.name, line}));
    }
  }
  for (const std::string& line : added) {
    VARVE_TRY(database.run("insert into " + list + " values ($1, $2)", {table.name, line}));
  }
  return {};
}

Result<TableEntry> DatabaseLayout::read_entry(Database& database, const Table& table) const {
  VARVE_ASSIGN(const auto lines, read_entry_lines(database, prefix_, table.name));
  return TableEntry::parse(lines);
}

Result<TablePlan> DatabaseLayout::plan(Database& database, const Table& table) const {
  VARVE_ASSIGN(const StoredTable stored, read_stored_table(database, prefix_, table));
  VARVE_ASSIGN(TablePlan plan,
               plan_table(stored, {table.name, table.view, table.entry, table.offered}));
  if (plan.need != TableNeed::nothing ||
      stored.entry.formats_version >= table.entry.formats_version) {
    return plan;
  }
  VARVE_ASSIGN(const auto keys,
               database.run(base::format("select uri from {0} where {1} like '%not a valid at-uri' "
                                         "or {1} like '%not a valid datetime'",
                                         base::in_quotes(table.name),
                                         base::in_quotes(table.validation.column))));
  if (!keys.empty()) {
    plan.need = TableNeed::new_columns;
    plan.doubted_rows.insert(keys.begin(), keys.end());
    plan.entry.formats_version = stored.entry.formats_version;
  }
  return plan;
}

Result<void> DatabaseLayout::begin_plan(Database& database, const Table& table,
                                        const TablePlan& plan) const {
  const std::string name = base::in_quotes(table.name);
  if (plan.has(SchemaStep::Kind::create_table)) {
    VARVE_TRY(database.run(
        base::format("create table {} ({})", name, column_definitions(database, table.columns))));
  }
  for (const std::string& column : plan.columns_of(SchemaStep::Kind::empty_column)) {
    VARVE_TRY(database.run(base::format("update {0} set {1} = null where {1} is not null", name,
                                        base::in_quotes(column))));
  }
  TableEntry entry = plan.entry;
  if (plan.has(SchemaStep::Kind::drop_view)) {
    entry.hides = !entry.hides;  // as the view still does
  }
  return store_entry(database, table, entry);
}

Result<void> DatabaseLayout::add_columns(Database& database, const Table& table,
                                         const TablePlan& plan) {
  for (const std::string& name : plan.columns_of(SchemaStep::Kind::add_column)) {
    const auto column = std::ranges::find(table.columns, name, &SqlColumn::name);
    VARVE_ENSURE(column != table.columns.end());
    VARVE_TRY(database.run(base::format("alter table {} add column {}", base::in_quotes(table.name),
                                        column_definitions(database, {&*column, 1}))));
  }
  return {};
}

Result<void> DatabaseLayout::store_progress(Database& database, const Table& table,
                                            const CheckProgress& check) const {
  VARVE_ASSIGN(TableEntry entry, read_entry(database, table));
  entry.check = check;
  return store_entry(database, table, entry);
}

Result<void> DatabaseLayout::mark_filled(Database& database, const Table& table,
                                         const TablePlan& plan) const {
  VARVE_ASSIGN(TableEntry entry, read_entry(database, table));
  for (ColumnEntry& column : entry.columns) {
    column.is_unfilled = column.is_unfilled && table.entry.find(column.name) == nullptr;
  }
  entry.rules = table.entry.rules;
  entry.effects = table.entry.effects;
  entry.formats_version = table.entry.formats_version;
  entry.check.reset();
  entry.unchecked_until_us = plan.entry.unchecked_until_us;
  if (plan.defers_view) {
    VARVE_TRY(update_view(database, table, plan));
  }
  return store_entry(database, table, entry);
}

Result<void> DatabaseLayout::mark_indexed(Database& database, const Table& table,
                                          const std::string& column) const {
  VARVE_ASSIGN(TableEntry entry, read_entry(database, table));
  for (ColumnEntry& one : entry.columns) {
    one.is_indexed = one.is_indexed || one.name == column;
  }
  return store_entry(database, table, entry);
}

Result<void> DatabaseLayout::add_indexes(Database& database, const Table& table) {
  VARVE_ASSIGN(const std::string key, free_index_name(database, "varve_key_" + table.name));
  VARVE_TRY(database.run(
      base::format_runtime(database.dialect().add_key, base::in_quotes(table.name), key)));
  return mark_table(database, table.name, "(did)");
}

std::string page_index_target(const SqlDialect& dialect, const SqlTable& table,
                              const std::string& column) {
  const auto found = std::ranges::find(table.columns, column, &SqlColumn::name);
  const bool is_text = found == table.columns.end() || found->type == SqlType::text;
  return base::format("on {} {} ({})", base::in_quotes(table.name),
                      is_text ? dialect.repeated_texts : "", base::in_quotes(column));
}

Result<void> DatabaseLayout::add_page_indexes(Database& database, const Table& table,
                                              const TablePlan& plan) const {
  for (const std::string& column : plan.columns_of(SchemaStep::Kind::add_index)) {
    VARVE_ASSIGN(const std::string index,
                 free_index_name(database, page_index_name(table.name, column)));
    VARVE_TRY(database.run(base::format("create index {} {}", index,
                                        page_index_target(database.dialect(), table, column))));
    VARVE_TRY(mark_indexed(database, table, column));
  }
  return {};
}

Result<void> DatabaseLayout::store_lexicons(Database& database) const {
  VARVE_TRY(prepare_own(database, k_lexicons_table,
                        "digest text primary key, lexicons text not null", "(digest)"));
  const std::string list = own(k_lexicons_table);
  VARVE_ASSIGN(const auto keys, database.run("select digest from " + list));
  const std::set<std::string> stored(keys.begin(), keys.end());
  for (const std::string& key : stored) {
    if (!lexicons.contains(key)) {
      VARVE_TRY(database.run("delete from " + list + " where digest = $1", {key}));
    }
  }
  for (const auto& [key, text] : lexicons) {
    if (!stored.contains(key)) {
      VARVE_TRY(database.run("insert into " + list + " values ($1, $2)", {key, text}));
    }
  }
  return {};
}

Result<std::string> DatabaseLayout::update_view(Database& database, const Table& table,
                                                const TablePlan& plan) const {
  VARVE_TRY(store_entry(database, table, plan.entry));
  return change_view(database,
                     {table.view, table.name, view_query(table, table.validation.column),
                      plan.view_additions, plan.restored, plan.has(SchemaStep::Kind::drop_view)});
}

std::string DatabaseLayout::view_query(const Table& table, const std::string& reasons) const {
  return base::format(
      "select t.* from {} t "
      "where not exists (select 1 from {} a where a.did = t.did and a.hidden) and not exists "
      "(select 1 from {} r where r.uri = t.uri and r.action = 'delete') and {}{}",
      base::in_quotes(table.name), own("accounts"), own("varve_rejected"), is_unlabeled("t"),
      table.validation.hides ? " and t." + base::in_quotes(reasons) + " is null" : "");
}

}  // namespace varve::database
