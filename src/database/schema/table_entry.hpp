// SPDX-License-Identifier: MIT OR Apache-2.0
// What varve_columns says about one table of records. Each of its rows has one line:
//
//   NAME MEANING                   a column that Varve fills
//   " unfilled NAME"               it has only nulls so far
//   " field NAME FIELD PATH KEY"   where its values come from; only with --app, and "-" if unknown
//   " indexed NAME"                it has had its index for pages
//   " rules DIGEST"                all rows were checked with these, if the archive had them
//   " unchecked TIME"              rows up to this event time may have missed a column or the rules
//   " hides invalid"               the view omits the invalid rows
//   " renamed NUMBER FROM TO"      the user has renamed a column since; see renaming.hpp
//
// Earlier releases skip a line that begins with a space.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "database/drivers/database.hpp"

namespace varve::database {

struct ColumnEntry {
  std::string name;
  // The name of its SqlType, or "cid" or "invalid" for those two roles. For `uri`, the collection.
  std::string meaning;
  std::string field = {};    // its name in the lexicon's table
  std::string path = {};     // model::TableDefinition::FieldOrigin::path
  std::string lexicon = {};  // the key in varve_lexicons of the last definition that had the field
  bool is_indexed = false;
  bool is_unfilled = false;

  bool has_role() const { return meaning == "cid" || meaning == "invalid"; }
  SqlType type() const;
  friend bool operator==(const ColumnEntry&, const ColumnEntry&) = default;
};

struct TableEntry {
  std::vector<ColumnEntry> columns = {};
  std::string rules = {};
  bool hides = false;
  std::optional<std::int64_t> unchecked_until_us = {};

  // It skips the lines that it does not understand.
  static TableEntry parse(std::span<const std::string> lines);
  std::set<std::string> lines() const;
  // Null if there is none.
  const ColumnEntry* find(std::string_view name) const;
};

// What a database has under the names of one table and its view.
struct StoredTable {
  bool is_varves = false;                 // it exists, and has Varve's index
  std::vector<std::string> columns = {};  // whoever has added them
  TableEntry entry = {};                  // it outlives a dropped table
  bool has_view = false;
  std::set<std::string> indexed = {};  // the columns with which an index begins

  bool has(std::string_view column) const;
};

// Empty for a number that is no type.
std::string_view type_name(SqlType type);

// PostgreSQL would cut a longer name, and so could make two of them equal.
std::string sql_name(std::string name);
// The first of NAME, NAME_2, NAME_3... that is not taken.
std::string free_name(const std::string& name, const std::set<std::string>& taken);

}  // namespace varve::database
