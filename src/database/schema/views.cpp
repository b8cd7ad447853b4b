// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/views.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/ensure.hpp"
#include "base/in_quotes.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

namespace {

// PostgreSQL prints a view's own FROM like this, and indents that of a subquery further.
constexpr std::string_view k_printed_from = "\n   FROM ";

Result<void> change_sqlite_view(Database& database, const ViewChange& change) {
  const std::string view = base::in_quotes(change.view);
  Database::Texts triggers;
  if (change.has_other_condition) {
    VARVE_ASSIGN(triggers, sqlite_view_triggers(database, change.view));
    VARVE_TRY(database.run("drop view if exists " + view));
  }
  VARVE_TRY(database.run(fmt::format("create view if not exists {} as {}", view, change.query)));
  for (const std::string& trigger : triggers) {
    VARVE_TRY(database.run(trigger));
  }
  return {};
}

// A view keeps the old name of a column that the user has renamed in its table. If an added column
// needs that name, the view's column gets the one that it has in the table.
Result<void> free_view_names(Database& database, const ViewChange& change,
                             const Database::Texts& shown) {
  VARVE_ASSIGN(
      const auto sources,
      database.run("select attname from pg_attribute where attrelid = quote_ident($1)::regclass "
                   "and attnum in (select refobjsubid from pg_depend d join pg_rewrite r on "
                   "d.classid = 'pg_rewrite'::regclass and d.objid = r.oid where d.refobjid = "
                   "attrelid and r.ev_class = quote_ident($2)::regclass) order by attnum",
                   {change.table, change.view}));
  std::set<std::string> taken(shown.begin(), shown.end());
  taken.insert(change.added_columns.begin(), change.added_columns.end());
  for (std::size_t at = 0; at < shown.size(); ++at) {
    if (std::ranges::count(change.added_columns, shown[at]) == 0) {
      continue;
    }
    // Varve's views have their columns in the order of the table.
    const std::string name =
        free_name(sources.size() == shown.size() ? sources[at] : shown[at] + "_own", taken);
    taken.insert(name);
    VARVE_TRY(database.run(fmt::format("alter table {} rename column {} to {}",
                                       base::in_quotes(change.view), base::in_quotes(shown[at]),
                                       base::in_quotes(name))));
  }
  return {};
}

Result<void> extend_postgres_view(Database& database, const ViewChange& change) {
  VARVE_ASSIGN(
      const auto stored,
      database.query("select 'with (' || nullif(array_to_string(reloptions, ', '), '') || ')', "
                     "pg_get_viewdef(oid) from pg_class where oid = quote_ident($1)::regclass",
                     {change.view}));
  VARVE_ENSURE(stored.size() == 1);
  const std::string& options = stored[0][0];
  const std::string& definition = stored[0][1];
  const std::size_t from = std::min(definition.find(k_printed_from), definition.size());
  const std::string source = change.has_other_condition
                                 ? change.query.substr(change.query.find(" from "))
                                 : definition.substr(from);
  std::optional<Error> refusal;
  // A definition of the user's may give the table another alias, or none.
  for (const char* const alias : {"t.", ""}) {
    std::string added;
    for (const std::string& column : change.added_columns) {
      added += fmt::format(", {}{}", alias, base::in_quotes(column));
    }
    const auto replace = [&]() -> Result<void> {
      VARVE_TRY(database.run(fmt::format("create or replace view {} {} as {}{}{}",
                                         base::in_quotes(change.view), options,
                                         definition.substr(0, from), added, source)));
      return {};
    };
    VARVE_ASSIGN(refusal, try_if_allowed(database, replace));
    if (!refusal) {
      return {};
    }
  }
  refusal->message = fmt::format(
      "the view {} cannot be changed: {}; if you have redefined it, give it another name, and the "
      "next start creates a new one",
      change.view, refusal->message);
  return std::unexpected(*refusal);
}

}  // namespace

Result<void> change_view(Database& database, const ViewChange& change) {
  if (!database.dialect().replaces_views) {
    return change_sqlite_view(database, change);
  }
  VARVE_ASSIGN(const auto shown, stored_columns(database, change.view));
  if (shown.empty()) {
    VARVE_TRY(database.run(
        fmt::format("create view {} as {}", base::in_quotes(change.view), change.query)));
    return {};
  }
  VARVE_TRY(free_view_names(database, change, shown));
  return extend_postgres_view(database, change);
}

Result<Database::Texts> sqlite_view_triggers(Database& database, const std::string& view) {
  return database.run(
      "select sql from sqlite_master where type = 'trigger' and tbl_name = $1 collate nocase",
      {view});
}

}  // namespace varve::database
