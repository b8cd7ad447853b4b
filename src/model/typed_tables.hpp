// SPDX-License-Identifier: MIT OR Apache-2.0
// Tables that give the fields of one kind of record their own columns. A view that is opened with
// the option `table` shows such a table in place of the store's log and state.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "varve/store.hpp"

namespace varve::model {

inline constexpr const char* k_table_option = "table";

struct TypedTable {
  std::string name;
  Face face = Face::state;  // the face of the view that has the table's rows
};

struct TypedTables {
  using Options = std::map<std::string, std::string>;

  // The options may define further tables.
  Result<std::vector<TypedTable>> (*list)(const Options& options) = nullptr;
  // Wraps a view of the store. Errors: invalid_argument if the option names no table.
  Result<std::unique_ptr<StoreView>> (*open)(std::unique_ptr<StoreView> store,
                                             const OpenOptions& options) = nullptr;
};

// Empty for a format that has none.
Result<std::vector<TypedTable>> typed_tables(const Format& format,
                                             const TypedTables::Options& options);

// Returns the face that has the rows of the table `name`, which may also be "log" or "state", and
// sets the option if it is needed. Errors: invalid_argument, with a list of the tables.
Result<Face> choose_table(const Format& format, const std::string& name,
                          TypedTables::Options& options);

}  // namespace varve::model
