// SPDX-License-Identifier: MIT OR Apache-2.0
// What a statement needs of a table, according to DuckDB's plan for an empty table of that name.
// The C interface shows a table function no conditions, but the plan of a real table has them.
//
// The plan is equivalent to the statement for any content, so the result does not change if the
// table lacks the rows that no scan of the plan accepts. Whatever is not recognized here counts as
// accepting every row.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "query/store_tables.hpp"

namespace varve::query {

// The statement needs only the first rows of its one scan of a table that pass its conditions.
struct LeadingRows {
  std::uint64_t rows = 0;
  int direction = 0;  // 1 or -1: by TableShape::order; 0: in any order
  // Empty if there are no conditions. Otherwise an aggregate over the statement's result that
  // counts the rows which have passed them, up to `rows` and without the first `skipped`.
  std::string count_found = {};
  std::uint64_t skipped = 0;
  // If the statement's result does not show them, the conditions themselves instead, in SQL.
  std::string condition = {};
};

// One place where the plan reads a table.
struct ScanUse {
  std::uint64_t id = 0;  // unique in the plan
  Predicate predicate = {};
};

struct TableUse {
  std::vector<bool> columns;  // as TableShape::columns
  Predicate predicate;        // accepts at least the rows that any scan accepts
  std::vector<ScanUse> scans = {};
  bool in_recursion = false;  // a scan runs once per step of a recursive query
  std::optional<LeadingRows> leading = {};
};

// `plan` is the output of json_serialize_plan. False if it reports an error or several statements.
bool is_duckdb_plan(std::string_view plan);

// The operators of a plan and the columns that they refer to, by number.
std::string plan_without_names(std::string_view plan);

// Whether a text constant of the plan contains `part`.
bool plan_has_text(std::string_view plan, std::string_view part);

// nullopt if the plan does not scan the table.
std::optional<TableUse> use_in_plan(std::string_view plan, std::string_view table,
                                    const TableShape& shape);

}  // namespace varve::query
