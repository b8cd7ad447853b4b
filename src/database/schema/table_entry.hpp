// SPDX-License-Identifier: MIT OR Apache-2.0
// What varve_columns says about one table of records. Each of its rows has one line:
//
//   NAME MEANING                   a column that Varve fills
//   " unfilled NAME"               some rows may still lack its value
//   " field NAME FIELD PATH KEY"   where its values come from; only with --app, and "-" if unknown
//   " indexed NAME"                it has had its index for pages
//   " rules DIGEST"                all rows were checked with these, if the archive had them
//   " effects DIGEST EFFECTS"      a digest of those rules without whatever affects no row
//   " formats VERSION"             its invalid rows were checked with this k_formats_version
//   " checking KEY SEQ N N N"      how far an unfinished check has come; see CheckProgress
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

// It rises when a string format accepts more. Only the rows that such a format has made invalid are
// then checked again.
inline constexpr int k_formats_version = 2;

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

// A check of a table's existing rows, which gives them new columns or applies new rules.
struct CheckProgress {
  std::string key = {};           // a digest of all that decides what the check writes
  std::uint64_t through_seq = 0;  // it has had the archive's rows up to here
  std::int64_t checked = 0;       // rows of the table
  std::int64_t hidden = 0;        // of those, the ones that have become invalid
  std::int64_t shown = 0;         // or valid
};

struct TableEntry {
  std::vector<ColumnEntry> columns = {};
  std::string rules = {};
  bool hides = false;
  std::optional<std::int64_t> unchecked_until_us = {};
  std::string effects = {};  // model::Validation::effects of `rules`; empty if it is unknown
  std::optional<CheckProgress> check = {};
  int formats_version = 1;

  // It skips the lines that it does not understand.
  static TableEntry parse(std::span<const std::string> lines);
  std::set<std::string> lines() const;
  // Whether rows that were checked with these rules need no check with those of `other`.
  bool has_rules_of(const TableEntry& other) const;
  void forget_rules();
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
  std::set<std::string> viewed = {};   // the columns that the view reads; only if one is unfilled

  bool has(std::string_view column) const;
};

// Empty for a number that is no type.
std::string_view type_name(SqlType type);

// PostgreSQL would cut a longer name, and so could make two of them equal.
std::string sql_name(std::string name);
// The first of NAME, NAME_2, NAME_3... that is not taken.
std::string free_name(const std::string& name, const std::set<std::string>& taken);

}  // namespace varve::database
