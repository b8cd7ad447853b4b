// SPDX-License-Identifier: MIT OR Apache-2.0
// Help for someone who does not know the tables yet.
#pragma once

#include "query/sql_text.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// Turns `.tables`, `show tables`, `.schema TABLE` and `describe TABLE` into a query, unless the
// engine has them itself. Returns any other statement unchanged.
Result<std::string> expand_listing(const StoreSource& source, std::string_view statement,
                                   SqlEngine engine);

// "; posts has uri, did, ..." for each table that the statement names.
std::string known_columns(const StoreSource& source, std::string_view statement, SqlEngine engine);

// The tables, and the columns of those that an unfinished statement names, in order. If it names
// none yet, the columns of all.
std::vector<std::string> known_names(const StoreSource& source, std::string_view statement,
                                     SqlEngine engine);

// Warnings about comparisons that miss the rows they are meant for. `tables` are the statement's.
std::vector<std::string> misleading_comparisons(std::string_view statement, SqlEngine engine,
                                                const std::vector<const TableShape*>& tables);

// Warnings about a value that its column never has. `tables` are all that the statement reads.
std::vector<std::string> impossible_values(std::string_view statement, SqlEngine engine,
                                           const std::vector<const TableShape*>& tables);

// False if SQLite's lower() and upper() are only compared with ASCII, for which they are enough.
bool depends_on_case_mapping(std::string_view statement);

}  // namespace varve::query
