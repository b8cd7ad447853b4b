// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/renaming.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

namespace {

std::string sql_text(std::string_view text) { return base::in_quotes(text, '\''); }

// SQLite refuses a rename after which a view of the user's lacks a column, even if the next rename
// gives that name to another one. This query has such names throughout, and shows no row.
std::string stand_in_query(const std::string& table, const std::vector<Rename>& renames) {
  std::string kept;
  for (const Rename& rename : renames) {
    if (std::ranges::count(renames, rename.from, &Rename::to) != 0) {
      kept += base::format("null as {}, ", base::in_quotes(rename.from));
    }
  }
  return base::format("select {}* from {} where false", kept, base::in_quotes(table));
}

std::string view_replacement(const std::string& view, const std::string& query) {
  return base::format("drop view if exists {0}; create view {0} as {1}", base::in_quotes(view),
                      query);
}

class TableMover {
 public:
  TableMover(Database& database, const std::string& prefix)
      : database_(database), prefix_(prefix) {}

  Result<void> run() {
    VARVE_TRY(find_changes());
    if (moves_.empty() && broken_views_.empty()) {
      return {};
    }
    VARVE_TRY(database_.begin());
    VARVE_TRY(lock_views());
    for (const std::string& view : broken_views_) {
      VARVE_TRY(database_.run("drop view if exists " + base::in_quotes(view)));
    }
    // Two tables may have exchanged their names, so each passes through a third one.
    for (std::size_t at = 0; at < moves_.size(); ++at) {
      VARVE_TRY(move(moves_[at].from, passing_name(at)));
    }
    for (std::size_t at = 0; at < moves_.size(); ++at) {
      VARVE_TRY(move(passing_name(at), moves_[at].to));
      if (!database_.dialect().replaces_views) {
        VARVE_TRY(mark_table(database_, moves_[at].to, "(did)"));
      }
    }
    VARVE_TRY(database_.run("commit"));
    return {};
  }

 private:
  std::string passing_name(std::size_t at) const {
    return base::format("{}varve_moving_{}", prefix_, at);
  }
  std::string view_of(const std::string& table) const {
    return stored_view_name(prefix_, table.substr(std::min(prefix_.size(), table.size())));
  }
  bool can_keep(const std::string& table) const {
    return table.starts_with(prefix_) &&
           table.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == table.npos &&
           stored_table_name(prefix_, table.substr(prefix_.size())) == table;
  }

  Result<void> lock_views() {
    Database::Texts views;
    for (const Rename& moved : moves_) {
      VARVE_ASSIGN(const auto shown, stored_columns(database_, view_of(moved.from)));
      if (!shown.empty()) {
        views.push_back(view_of(moved.from));
      }
    }
    return database_.lock_for_change(views, {});
  }

  Result<void> find_changes() {
    VARVE_ASSIGN(const StoredTables listed, read_listed_tables(database_, prefix_));
    for (const auto& [name, collection] : listed) {
      VARVE_ASSIGN(const std::string now, find_marked_table(database_, name));
      if (now.empty()) {
        const auto shown = stored_columns(database_, view_of(name));
        if (!shown && failure_of(shown.error()) == Failure::unavailable) {
          return std::unexpected(shown.error());
        }
        if (!shown) {
          broken_views_.push_back(view_of(name));
        }
      } else if (now != name && can_keep(now)) {
        moves_.push_back({name, now});
      }
    }
    return {};
  }

  // What the lists say under the name `to` is about a table that was dropped.
  Result<void> move(const std::string& from, const std::string& to) {
    for (const std::string_view name : {std::string_view("varve_columns"),
                                        {"varve_unconfirmed"},
                                        {"varve_rejected"},
                                        k_waiting_table}) {
      const std::string list = own_table_name(prefix_, name);
      VARVE_ASSIGN(const bool exists, is_marked(database_, list));
      if (exists) {
        const std::string quoted = base::in_quotes(list);
        VARVE_TRY(
            database_.run(base::format("delete from {} where table_name = $1", quoted), {to}));
        VARVE_TRY(database_.run(
            base::format("update {} set table_name = $1 where table_name = $2", quoted),
            {to, from}));
      }
    }
    // The application looks up what a change names.
    const std::string changes = own_table_name(prefix_, k_changes_table);
    VARVE_ASSIGN(const bool has_changes, is_marked(database_, changes));
    if (has_changes) {
      VARVE_TRY(database_.run(base::format("update {} set table_name = $1 where table_name = $2",
                                           base::in_quotes(changes)),
                              {to, from}));
    }
    const std::array<std::string, 3> objects[] = {
        {"view", view_of(from), view_of(to)}, {"index", marking_index(from), marking_index(to)}};
    for (const auto& [kind, before, after] : objects) {
      // SQLite can rename neither. PostgreSQL's view keeps its grants and its dependents.
      VARVE_TRY(
          database_.run(database_.dialect().replaces_views
                            ? base::format("alter {} if exists {} rename to {}", kind,
                                           base::in_quotes(before), base::in_quotes(after))
                            : base::format("drop {} if exists {}", kind, base::in_quotes(before))));
    }
    return {};
  }

  Database& database_;
  const std::string& prefix_;
  std::vector<Rename> moves_;
  std::vector<std::string> broken_views_;
};

}  // namespace

std::vector<Rename> plan_renames(std::vector<NameHolder> holders) {
  std::set<std::string> taken;
  std::set<std::string> claimed;
  for (const NameHolder& holder : holders) {
    taken.insert({holder.name, holder.wanted});
    if (holder.name == holder.wanted) {
      claimed.insert(holder.name);
    }
  }
  std::vector<NameHolder*> open;
  for (NameHolder& holder : holders) {
    if (!holder.wanted.empty() && claimed.insert(holder.wanted).second) {
      open.push_back(&holder);
    }
  }
  const auto rival_of = [&](const NameHolder* holder) {
    return std::ranges::find(holders, holder->wanted, &NameHolder::name);
  };
  std::vector<Rename> renames;
  const auto rename = [&](NameHolder& holder, const std::string& to) {
    renames.push_back({std::exchange(holder.name, to), to});
    taken.insert(to);
  };
  while (!open.empty()) {
    // A rival that will move by itself is put aside only if they all wait for each other.
    auto next = std::ranges::find_if(open, [&](const NameHolder* holder) {
      const auto rival = rival_of(holder);
      return rival == holders.end() || std::ranges::count(open, &*rival) == 0;
    });
    next = next != open.end() ? next : open.begin();
    if (const auto rival = rival_of(*next); rival != holders.end()) {
      rename(*rival, free_name(rival->aside, taken));
    }
    rename(**next, (*next)->wanted);
    open.erase(next);
  }
  return renames;
}

std::string renaming_advice(const SqlDialect& dialect, const std::string& prefix,
                            const std::vector<ColumnRenames>& columns,
                            const std::vector<Rename>& tables) {
  std::vector<std::string> statements;
  std::vector<std::string> lines;
  for (auto [table, view, renames, view_query, unshown] : columns) {
    if (!view_query.empty()) {
      statements.push_back(view_replacement(view, stand_in_query(table, renames)));
    }
    for (const auto& [from, to] : renames) {
      // PostgreSQL's view has its own names for the columns.
      const bool is_in_view = dialect.replaces_views && unshown.erase(from) == 0;
      if (!is_in_view) {
        unshown.insert(to);
      }
      for (const std::string& owner : is_in_view ? std::vector{table, view} : std::vector{table}) {
        statements.push_back(base::format("alter table {} rename column {} to {}",
                                          base::in_quotes(owner), base::in_quotes(from),
                                          base::in_quotes(to)));
      }
      lines.push_back(
          base::format("({}, {})", sql_text(table),
                       sql_text(base::format(" renamed {} {} {}", lines.size(), from, to))));
    }
    if (!view_query.empty()) {
      statements.push_back(view_replacement(view, view_query));
    }
  }
  if (!lines.empty()) {
    statements.push_back(base::format("insert into {} values {}",
                                      base::in_quotes(own_table_name(prefix, "varve_columns")),
                                      base::join(lines, ", ")));
  }
  for (const auto& [from, to] : tables) {
    statements.push_back(
        base::format("alter table {} rename to {}", base::in_quotes(from), base::in_quotes(to)));
  }
  if (statements.empty()) {
    return {};
  }
  return base::format(
      "some names differ from those of a new database, because they were taken; you may keep "
      "them; to change them all instead, once no version of the application uses them, "
      "run these statements: begin; update {} set layout = 0; {}; commit;",
      base::in_quotes(own_table_name(prefix, "varve_place")), base::join(statements, "; "));
}

Result<void> follow_renamed_tables(Database& database, const std::string& prefix) {
  return TableMover(database, prefix).run();
}

}  // namespace varve::database
