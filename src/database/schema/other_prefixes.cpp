// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/other_prefixes.hpp"

#include <ranges>
#include <string>
#include <string_view>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "exports/export_target.hpp"
#include "varve/file_system.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_column_list = "varve_columns";
constexpr std::string_view k_mark_rows = "table_name = '' and definition like ' archive %'";

// Empty without a feed. The name tells an archive from its copy.
Database::Texts own_marks(const DatabaseOptions& options) {
  if (!options.first_start_us) {
    return {};
  }
  const std::string name = io::split_path(options.source.path).name;
  return {base::format(" archive {} {:016x}", *options.first_start_us,
                       base::xxh3_64(base::as_bytes(name)))};
}

Result<Database::Texts> stored_marks(Database& database, const std::string& list) {
  return database.run(
      base::format("select definition from {} where {}", base::in_quotes(list), k_mark_rows));
}

Result<Database::Texts> readable_column_lists(Database& database) {
  return database.run(
      database.dialect().replaces_views
          ? "select relname from pg_class c join pg_namespace n on n.oid = relnamespace "
            "where nspname = current_schema and relkind = 'r' and relname like '%varve_columns' "
            "and has_table_privilege(c.oid, 'select') order by 1"
          : "select name from sqlite_schema where type = 'table' and name like '%varve_columns' "
            "order by 1");
}

}  // namespace

Result<void> mark_archive(Database& database, const DatabaseOptions& options) {
  const std::string list = own_table_name(options.prefix, k_column_list);
  const Database::Texts marks = own_marks(options);
  VARVE_ASSIGN(const auto stored, stored_marks(database, list));
  if (stored == marks) {
    return {};
  }
  const std::string quoted = base::in_quotes(list);
  VARVE_TRY(database.run(base::format("delete from {} where {}", quoted, k_mark_rows)));
  for (const std::string& mark : marks) {
    VARVE_TRY(database.run(base::format("insert into {} values ('', $1)", quoted), {mark}));
  }
  return {};
}

Result<void> refuse_abandoned_prefix(Database& database, const DatabaseOptions& options) {
  const Database::Texts marks = own_marks(options);
  if (marks.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto lists, readable_column_lists(database));
  for (const std::string& list : lists) {
    const std::string prefix = list.substr(0, list.size() - k_column_list.size());
    VARVE_ASSIGN(const bool is_varves, is_marked(database, list));
    if (!is_varves || prefix == options.prefix) {
      continue;
    }
    VARVE_ASSIGN(const auto stored, stored_marks(database, list));
    if (stored != marks) {
      continue;
    }
    VARVE_ASSIGN(const StoredTables tables, read_stored_tables(database, prefix));
    if (!tables.empty()) {
      return exports::usage_error(base::format(
          "this archive has also fed the table(s) {}, which this command would not update, so "
          "deleted records would stay there; to continue them, {}, or else drop them with their "
          "views",
          base::join(std::views::keys(tables), ", "),
          prefix.empty() ? "omit --prefix" : "pass --prefix " + prefix));
    }
  }
  return {};
}

}  // namespace varve::database
