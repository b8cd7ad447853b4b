// SPDX-License-Identifier: MIT OR Apache-2.0
// DuckDB does not tell a table function which mention of a table it reads for. So each mention gets
// a table of its own, which can have its own filter.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace varve::query {

struct TableMention {
  std::string table;
  std::string name;  // which replaces it
};

struct RenamedStatement {
  std::string text;
  std::vector<TableMention> mentions;
};

// Gives each unqualified mention of `tables` a new name, and keeps the old one as its alias. `tree`
// is the statement's json_serialize_sql(). A WITH clause may hide a table, so the caller must check
// that the plan has not changed.
RenamedStatement rename_mentions(std::string_view statement, std::string_view tree,
                                 const std::set<std::string>& tables);

}  // namespace varve::query
