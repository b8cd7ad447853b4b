// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/views.hpp"

#include <algorithm>
#include <cerrno>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/schema/layout.hpp"
#include "database/schema/view_condition.hpp"

namespace varve::database {

namespace {

// PostgreSQL prints a view's own FROM like this, and indents that of a subquery further.
constexpr std::string_view k_printed_from = "\n   FROM ";

struct StoredView {
  std::string options;     // PostgreSQL's, as they follow the view's name
  std::string definition;  // its query, or SQLite's whole statement; empty without a view
};

Result<StoredView> read_view(Database& database, const std::string& view) {
  VARVE_ASSIGN(
      const auto rows,
      database.query(database.dialect().replaces_views
                         ? "select 'with (' || nullif(array_to_string(reloptions, ', '), '') || "
                           "')', pg_get_viewdef(oid) from pg_class where oid = "
                           "to_regclass(quote_ident(current_schema) || '.' || quote_ident($1))"
                         : "select '', sql from sqlite_schema where type = 'view' and name = $1 "
                           "collate nocase",
                     {view}));
  return rows.empty() ? StoredView() : StoredView{rows[0][0], rows[0][1]};
}

Result<void> replace_sqlite_view(Database& database, const std::string& view,
                                 const std::string& statement) {
  VARVE_ASSIGN(const auto triggers, sqlite_view_triggers(database, view));
  VARVE_TRY(database.run("drop view if exists " + base::in_quotes(view)));
  VARVE_TRY(database.run(statement));
  for (const std::string& trigger : triggers) {
    VARVE_TRY(database.run(trigger));
  }
  return {};
}

Result<void> change_sqlite_view(Database& database, const ViewChange& change) {
  const std::string statement = base::format("create view if not exists {} as {}",
                                             base::in_quotes(change.view), change.query);
  if (change.has_other_condition) {
    return replace_sqlite_view(database, change.view, statement);
  }
  VARVE_TRY(database.run(statement));
  return {};
}

Result<void> redefine_view(Database& database, const std::string& view, const StoredView& wanted) {
  if (database.dialect().replaces_views) {
    VARVE_TRY(database.run(base::format("create or replace view {} {} as {}", base::in_quotes(view),
                                        wanted.options, wanted.definition)));
    return {};
  }
  VARVE_TRY(replace_sqlite_view(database, view, wanted.definition));
  // SQLite checks the names in a view only when that is used.
  VARVE_TRY(database.run("select 1 from " + base::in_quotes(view) + " limit 0"));
  return {};
}

// A view keeps the old name of a column that the user has renamed in its table. When the feed
// restores its own column, the view's gets the name that it has in the table.
Result<void> free_restored_names(Database& database, const ViewChange& change,
                                 Database::Texts& shown) {
  VARVE_ASSIGN(const auto sources, viewed_columns(database, change.view, change.table));
  // Varve's views read each column once, in the order of the table.
  for (std::size_t at = 0; at < shown.size() && sources.size() == shown.size(); ++at) {
    if (std::ranges::count(change.restored_columns, shown[at]) != 0 &&
        std::ranges::count(shown, sources[at]) == 0) {
      VARVE_TRY(database.run(base::format("alter table {} rename column {} to {}",
                                          base::in_quotes(change.view), base::in_quotes(shown[at]),
                                          base::in_quotes(sources[at]))));
      shown[at] = sources[at];
    }
  }
  return {};
}

// `names` has the view's name for each added column. Returns the error for which it stays as it is.
Result<std::optional<Error>> replace_postgres_view(Database& database, const ViewChange& change,
                                                   const Database::Texts& names) {
  VARVE_ASSIGN(const StoredView stored, read_view(database, change.view));
  const std::string& definition = stored.definition;
  const std::size_t from = std::min(definition.find(k_printed_from), definition.size());
  const std::string source = change.has_other_condition
                                 ? change.query.substr(change.query.find(" from "))
                                 : definition.substr(from);
  std::optional<Error> refusal;
  // A definition of the user's may give the table another alias, or none.
  for (const char* const alias : {"t.", ""}) {
    std::string added;
    for (std::size_t at = 0; at < names.size(); ++at) {
      added += base::format(", {}{} as {}", alias, base::in_quotes(change.added_columns[at]),
                            base::in_quotes(names[at]));
    }
    const auto replace = [&] {
      return redefine_view(
          database, change.view,
          {stored.options, base::format("{}{}{}", definition.substr(0, from), added, source)});
    };
    VARVE_ASSIGN(refusal, try_if_allowed(database, replace));
    if (!refusal) {
      break;
    }
  }
  return refusal;
}

Result<std::string> extend_postgres_view(Database& database, const ViewChange& change,
                                         Database::Texts shown) {
  VARVE_TRY(free_restored_names(database, change, shown));
  std::set<std::string> taken(shown.begin(), shown.end());
  taken.insert(change.added_columns.begin(), change.added_columns.end());
  Database::Texts names;
  Database::Texts others;
  for (const std::string& column : change.added_columns) {
    names.push_back(std::ranges::count(shown, column) == 0 ? column : free_name(column, taken));
    taken.insert(names.back());
    if (names.back() != column) {
      others.push_back(base::format("{}.{} as {}", change.table, column, names.back()));
    }
  }
  VARVE_ASSIGN(const auto refusal, replace_postgres_view(database, change, names));
  if (refusal && refusal->system_errno == EACCES) {
    return std::unexpected(*refusal);  // a grant is all that it takes
  }
  if (refusal) {
    return base::format(
        "your definition of the view {} stays as it is, because the feed cannot extend it "
        "({}); add the new column(s) yourself: {}{}",
        change.view, refusal->message, base::join(change.added_columns, ", "),
        change.has_other_condition ? "; a new view would be: " + change.query : "");
  }
  if (others.empty()) {
    return "";
  }
  return base::format("the view {} already has a column of that name, so it shows {}", change.view,
                      base::join(others, " and "));
}

}  // namespace

Result<std::string> change_view(Database& database, const ViewChange& change) {
  if (!database.dialect().replaces_views) {
    VARVE_TRY(change_sqlite_view(database, change));
    return "";
  }
  VARVE_ASSIGN(auto shown, stored_columns(database, change.view));
  if (!shown.empty()) {
    return extend_postgres_view(database, change, std::move(shown));
  }
  VARVE_TRY(database.run(
      base::format("create view {} as {}", base::in_quotes(change.view), change.query)));
  return "";
}

Result<bool> ignores_labels(Database& database, const DatabaseLayout& layout,
                            const std::string& view) {
  VARVE_ASSIGN(const StoredView stored, read_view(database, view));
  return !stored.definition.empty() &&
         !mentions_table(stored.definition, layout.own_name(k_labels_table));
}

Result<std::string> add_label_condition(Database& database, const DatabaseLayout& layout,
                                        const std::string& view, const std::string& table) {
  VARVE_ASSIGN(const StoredView stored, read_view(database, view));
  const auto condition = [&](std::string_view alias) { return layout.is_unlabeled(alias); };
  for (const std::string& definition : with_condition(stored.definition, table, condition)) {
    const auto replace = [&] {
      return redefine_view(database, view, {stored.options, definition});
    };
    VARVE_ASSIGN(const auto refusal, try_if_allowed(database, replace));
    if (!refusal) {
      return "";
    }
    if (refusal->system_errno == EACCES) {
      return std::unexpected(*refusal);  // a grant is all that it takes
    }
  }
  return base::format(
      "your definition of the view {} shows labeled rows, and the feed cannot extend it; add this "
      "condition for each row t of {}: {}",
      view, table, condition("t"));
}

Result<Database::Texts> viewed_columns(Database& database, const std::string& view,
                                       const std::string& table) {
  if (!database.dialect().replaces_views) {
    return stored_columns(database, table);
  }
  return database.run(
      "select attname from pg_attribute where attrelid = to_regclass(quote_ident($1)) "
      "and attnum in (select refobjsubid from pg_depend d join pg_rewrite r on "
      "d.classid = 'pg_rewrite'::regclass and d.objid = r.oid where d.refobjid = "
      "attrelid and r.ev_class = to_regclass(quote_ident($2))) order by attnum",
      {table, view});
}

Result<Database::Texts> sqlite_view_triggers(Database& database, const std::string& view) {
  return database.run(
      "select sql from sqlite_master where type = 'trigger' and tbl_name = $1 collate nocase",
      {view});
}

}  // namespace varve::database
