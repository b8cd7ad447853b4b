// SPDX-License-Identifier: MIT OR Apache-2.0
// The tables that a format has besides those of TableKind: its typed tables, and states that an
// option selects.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "query/store_tables.hpp"

namespace varve::query {

struct NamedTable {
  std::string name;
  StoreSource source;  // opens the store so that `kind` is this table
  TableKind kind = TableKind::state;
};

// Without the option `lexicon`, they include those that the store itself defines.
Result<std::vector<NamedTable>> named_tables(const StoreSource& source);
// What is doubtful about their definitions.
std::vector<std::string> table_warnings(const StoreSource& source);

// The source with only those on-request columns of typed tables that `text` names. A statement gets
// none if it compiles without them, so that a new column never captures a name or makes it
// ambiguous.
StoreSource with_extra_columns(StoreSource source, std::string_view text);

// The table of that name, of TableKind or not. Errors: invalid_argument, with a list of the tables.
Result<NamedTable> find_table(const StoreSource& source, const std::string& name);

// What a statement can name, views included, for messages.
std::vector<std::string> table_list(const StoreSource& source,
                                    const std::vector<NamedTable>& named);
std::string table_names(const StoreSource& source, const std::vector<NamedTable>& named);

// False if the statement cannot refer to the table, which then need not be opened. `name` is in
// lower case.
bool may_name(std::string_view statement, std::string_view name);

// The log, if the statement may mean its column on request, `number`. That column is then offered
// or withheld like those of a named table.
std::optional<NamedTable> log_with_number(const StoreSource& source, std::string_view statement);

}  // namespace varve::query
