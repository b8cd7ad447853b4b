// SPDX-License-Identifier: MIT OR Apache-2.0
// Creates and changes the view of a table, and keeps whatever the user has set on it.
//
// A new view shows all columns of its table. SQLite's always does, and is created again, with its
// triggers, only if its condition changes. PostgreSQL's is replaced by its own definition with the
// added columns at the end. That keeps its owner, grants and comments, and the statement repeats
// its options, which would otherwise be removed.
//
// A view that does not consult the labels, as one of release 0.9, gets that condition in addition.
#pragma once

#include <string>
#include <vector>

#include "database/drivers/database.hpp"

namespace varve::database {

class DatabaseLayout;

struct ViewChange {
  std::string view;
  std::string table;
  std::string query;  // of a new view: "select t.* from TABLE t where ..."
  std::vector<std::string> added_columns;
  std::vector<std::string> restored_columns;  // see TablePlan::restored
  bool has_other_condition = false;
};

// Runs in the caller's transaction, after the table has got the columns. Returns a warning if the
// view could not get them all under their own names.
Result<std::string> change_view(Database& database, const ViewChange& change);

// Whether the view exists, and does not consult the labels.
Result<bool> ignores_labels(Database& database, const DatabaseLayout& layout,
                            const std::string& view);
// Runs in the caller's transaction. Returns a warning if the view has to stay as it is.
Result<std::string> add_label_condition(Database& database, const DatabaseLayout& layout,
                                        const std::string& view, const std::string& table);

// The columns of the table that the view reads, in the table's order.
Result<Database::Texts> viewed_columns(Database& database, const std::string& view,
                                       const std::string& table);

// The statements that have created the triggers on a view of SQLite.
Result<Database::Texts> sqlite_view_triggers(Database& database, const std::string& view);

}  // namespace varve::database
