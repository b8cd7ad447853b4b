// SPDX-License-Identifier: MIT OR Apache-2.0
// The definitions of typed tables: which collection, and which field of a record fills each column.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "varve/result.hpp"

namespace varve::jss {

// A step of a path that stands for every element of an array. No key of a lexicon is empty.
inline constexpr std::string_view k_each_element;

struct FieldColumn {
  enum class Type : std::uint8_t {
    text,
    integer,
    boolean,
    time,       // RFC 3339 text
    text_list,  // an array of texts
    text_set,   // the distinct texts that all paths lead to; null if there are none
    json,       // anything
  };
  using Path = std::vector<std::string>;  // keys from the record down

  std::string name;
  Type type = Type::text;
  std::vector<Path> paths;  // the first that has a value of the type counts
};

struct TableSpec {
  std::string name;
  std::string collection;
  // Those that follow uri, did, seq and witnessed_at. The first is created_at.
  std::vector<FieldColumn> columns;
};

// A table with only the columns that all have.
TableSpec plain_table(std::string name, std::string collection);

// posts, likes, reposts, follows, blocks and profiles.
const std::vector<TableSpec>& builtin_tables();

// The tables of a lexicon document, or of a JSON array of them. A table is named after the last
// part of its NSID, or after all of it if a table of `taken` has that name. Errors:
// invalid_argument if the text is malformed or defines no record.
Result<std::vector<TableSpec>> lexicon_tables(std::string_view json,
                                              const std::vector<TableSpec>& taken);

}  // namespace varve::jss
