// SPDX-License-Identifier: MIT OR Apache-2.0
// A typed table's short name depends on the other tables, so it can also be chosen by the NSID of
// its collection.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/typed_tables.hpp"

namespace varve::model {

// With this option, TypedTables::list gives only the live tables of one collection.
inline constexpr const char* k_tables_of_option = "tables-of";
// With these, the names that it gives are instead the NSIDs that match a pattern, or warnings.
inline constexpr const char* k_types_in_option = "types-in";
inline constexpr const char* k_table_warnings_option = "table-warnings";

// Options that define tables. The lexicons are an application's, which has its own defaults.
inline constexpr const char* k_app_option = "app";
// Each value is NAME=NSID.
inline constexpr const char* k_fixed_names_option = "fixed-names";
// The path of a store. Without lexicons, the tables are those that the store itself defines.
inline constexpr const char* k_stored_tables_option = "stored-tables";
// Each value is a path with other versions of an application's lexicons.
inline constexpr const char* k_also_valid_option = "also-valid";
// Each value is an NSID, a space and a TableDefinition::text. The type gets a table from that text
// unless a lexicon defines it.
inline constexpr const char* k_retired_types_option = "retired-types";
// Of one table's view. Each value is "TYPE FIELD TEXT", and adds a last column on request. That has
// the values of the field that the TableDefinition::text accepts, and only nulls if the text has no
// such field of that type: text, integer, boolean, time, list or json.
inline constexpr const char* k_retired_fields_option = "retired-fields";

// The name of the column for the value of k_retired_fields_option with this index.
inline std::string retired_field_name(std::size_t index) {
  return "retired:" + std::to_string(index);
}

// No short name has a dot.
inline bool is_collection_name(std::string_view name) { return name.contains('.'); }

// Sets k_stored_tables_option, if the format has typed tables.
void use_stored_tables(const Format& format, const std::string& path,
                       TypedTables::Options& options);

// The short names of the collection's live tables, a built-in one first. Empty if it has none.
Result<std::vector<std::string>> tables_of_collection(const Format& format,
                                                      const std::string& collection,
                                                      TypedTables::Options options);

// Turns an NSID into the first of those, and returns any other name as it is.
// Errors: invalid_argument for an NSID without a table.
Result<std::string> short_table_name(const Format& format, const std::string& name,
                                     const TypedTables::Options& options);

inline bool is_table_pattern(std::string_view name) { return name == "*" || name.ends_with(".*"); }

// Turns the values of --table into short names and NSIDs. NAME=NSID goes into `options` and leaves
// NAME. A pattern stands for the record types that match it and have no such name.
// Errors: invalid_argument for a pattern without a match, and those of the lexicons.
Result<std::vector<std::string>> select_tables(const Format& format,
                                               const std::vector<std::string>& given,
                                               TypedTables::Options& options);
bool is_fixed_name(const std::string& name, const TypedTables::Options& options);

// What is doubtful about the tables' definitions. Opening a table reports their errors.
std::vector<std::string> table_warnings(const Format& format, TypedTables::Options options);

}  // namespace varve::model
