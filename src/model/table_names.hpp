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

// No short name has a dot.
inline bool is_collection_name(std::string_view name) { return name.contains('.'); }

// The short names of the collection's live tables, a built-in one first. Empty if it has none.
Result<std::vector<std::string>> tables_of_collection(const Format& format,
                                                      const std::string& collection,
                                                      TypedTables::Options options);

// Turns an NSID into the first of those, and returns any other name as it is.
// Errors: invalid_argument for an NSID without a table.
Result<std::string> short_table_name(const Format& format, const std::string& name,
                                     const TypedTables::Options& options);

}  // namespace varve::model
