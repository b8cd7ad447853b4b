// SPDX-License-Identifier: MIT OR Apache-2.0
// How a table's schema changes. These functions are pure, and no step drops, renames or retypes a
// column.
//
// 1. With --app, bind_columns() decides which column each field gets:
//
//      the database has                             the field
//      a column of its name, type and path          keeps it, whatever that column is called now
//      none, and its name is free                   gets a column of that name
//      none, and any other column has its name      gets the column NAME_TYPE
//
//    Each other column that Varve has filled is retired: it keeps its own definition.
// 2. plan_table() lists the steps from the stored table to the wanted one. It refuses a table that
//    would go stale, which the first function never asks for.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "database/schema/table_entry.hpp"

namespace varve::database {

struct OfferedColumn {
  ColumnEntry entry;  // as in a new database
  bool is_chosen = true;
};

struct BoundColumn {
  ColumnEntry entry;
  std::string new_name;  // in a new database; empty if the column is retired
  friend bool operator==(const BoundColumn&, const BoundColumn&) = default;
};

// The offered columns that are chosen or stored, in their order, and then the retired ones.
std::vector<BoundColumn> bind_columns(const StoredTable& stored,
                                      std::span<const OfferedColumn> offered);

struct WantedTable {
  std::string name;
  std::string view;
  TableEntry entry;                       // its first column is `uri`
  std::vector<std::string> offered = {};  // the columns that --columns could name
};

enum class TableNeed : std::uint8_t { nothing, first_load, new_columns };

struct SchemaStep {
  enum class Kind : std::uint8_t {
    create_table,
    add_column,
    empty_column,  // it was left half filled, and is no longer wanted
    drop_view,     // its condition changes
    create_view,   // or extend it
    add_index,     // for pages; it follows the load
  };
  Kind kind;
  std::string column = {};
  friend bool operator==(const SchemaStep&, const SchemaStep&) = default;
};

struct TablePlan {
  std::vector<SchemaStep> steps = {};
  // `new_columns` also if only the rules of validation are new.
  TableNeed need = TableNeed::first_load;
  TableEntry entry = {};  // after the steps, but before the load and the indexes
  // The view is missing, and would show invalid rows until the check has marked them again.
  bool defers_view = false;
  std::vector<std::string> view_additions = {};  // the new columns that an existing view lacks
  // The added columns that the table has had before, until the user renamed or dropped them.
  std::vector<std::string> restored = {};
  // If the rules are the same but k_formats_version is new: the keys of the only rows to check.
  std::set<std::string> doubted_rows = {};

  bool has(SchemaStep::Kind kind) const;
  std::vector<std::string> columns_of(SchemaStep::Kind kind) const;
};

// Errors: EEXIST for a name that the application uses; invalid_argument for a stored column or
// record type that `wanted` lacks.
Result<TablePlan> plan_table(const StoredTable& stored, const WantedTable& wanted);

// The refusals of a name that the application uses.
std::unexpected<Error> not_varves(const std::string& what, bool advises_prefix);
std::unexpected<Error> unmarked_table(const std::string& table);
// The index that shows that a table is Varve's.
std::string marking_index(const std::string& table);

}  // namespace varve::database
