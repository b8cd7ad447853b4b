// SPDX-License-Identifier: MIT OR Apache-2.0
// Varve renames no table or column. It gives the user the statements that lead to the names of a
// new database, and notices when they have run:
//
// - A table takes its marking index along, which shows its earlier name.
// - A column has no such mark, so the statements also add a line to varve_columns.
// - They set varve_place.layout to 0, which fails the next commit of a feed that is running.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "database/drivers/database.hpp"

namespace varve::database {

// A table, or a column of one table.
struct NameHolder {
  std::string name;
  std::string wanted;  // empty if any name will do
  std::string aside;   // the basis of its name if it is in another's way
};

struct Rename {
  std::string from;
  std::string to;
  friend bool operator==(const Rename&, const Rename&) = default;
};

// Pure. In this order, each new name is free. Of two holders that want one name, the one that has
// it keeps it, and otherwise the first gets it.
std::vector<Rename> plan_renames(std::vector<NameHolder> holders);

struct ColumnRenames {
  std::string table;
  std::string view;
  std::vector<Rename> renames;
  // The view's query after the renames, if the statements are to create the view again.
  std::string view_query = {};
  std::set<std::string> unshown = {};  // the table's columns that the view lacks
};

// The warning with all statements; empty if there is nothing to rename.
std::string renaming_advice(const SqlDialect& dialect, const std::string& prefix,
                            const std::vector<ColumnRenames>& columns,
                            const std::vector<Rename>& tables);

// Moves Varve's entries, marks and views to the tables' new names, in a transaction of its own if
// there is anything to do. It also drops the view of a dropped table, since SQLite renames nothing
// while a view is broken.
Result<void> follow_renamed_tables(Database& database, const std::string& prefix);

}  // namespace varve::database
