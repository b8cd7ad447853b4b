// SPDX-License-Identifier: MIT OR Apache-2.0
// The definitions of typed tables: which collection, and which field of a record fills each column.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace varve::jss {

class Rules;
// Several versions of a set of lexicons. None is null.
using RuleVersions = std::vector<std::shared_ptr<const Rules>>;

// A step of a path that stands for every element of an array. No key of a lexicon is empty.
inline constexpr std::string_view k_each_element;

struct FieldColumn {
  enum class Type : std::uint8_t {
    text,
    integer,
    boolean,
    time,           // RFC 3339 text
    text_list,      // an array of texts
    text_set,       // the distinct texts that all paths lead to; null if there are none
    json,           // anything
    text_per_item,  // one text or CID for each item that the paths lead to; null if there are none
    blob,           // its CID, stored as a link or as text
    cid,            // of the record itself; it has no paths
    violation,      // why the record breaks TableSpec::rules; likewise
    rkey,           // the record's key; likewise
  };
  using Path = std::vector<std::string>;  // keys from the record down

  std::string name;
  Type type = Type::text;
  std::vector<Path> paths;            // the first that has a value of the type counts
  std::vector<Path> item_paths = {};  // of text_per_item: from an item to its text, else ""
  std::string item_key = {};  // an item that has a `$type` but not this key is another variant
  // Both concern the property with which the first path begins.
  std::string default_cbor = {};  // the value if a record omits it
  RuleVersions checked_by = {};   // if there are any, the value is null unless one accepts it
  bool is_reference = false;      // to a record or an account
};

struct TableSpec {
  std::string name;
  std::string collection;
  // Those that follow uri, did, seq and witnessed_at. The first is created_at.
  std::vector<FieldColumn> columns;
  std::vector<FieldColumn> on_request = {};  // the last columns; see Field::on_request
  bool is_builtin = false;
  std::shared_ptr<const Rules> rules = nullptr;  // if it has a column of the type `violation`
  bool hides_invalid = false;                    // in a database's views
  RuleVersions also_valid = {};                  // a record that one of these accepts is valid too
  bool is_retired = false;                       // see model::k_retired_types_option
};

// A table with only the columns that all have.
TableSpec plain_table(std::string name, std::string collection);

// Appends a column on request. If a lexicon's property has its name, it gets the prefix `record_`.
void add_on_request(TableSpec& table, FieldColumn column);
// Appends those that every table has. Call it once the table's own columns are known.
void add_common_columns(TableSpec& table);

// The table as model::k_without_galleries_option describes it.
TableSpec without_galleries(TableSpec table);

// posts, likes, reposts, follows, blocks and profiles.
const std::vector<TableSpec>& builtin_tables();

}  // namespace varve::jss
