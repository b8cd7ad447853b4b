// SPDX-License-Identifier: MIT OR Apache-2.0
// A statement gets the columns on request only if it does not compile without them. A name can
// therefore bind to an outer table or an alias where plain SQL would take such a column.
//
// The engine itself shows whether that happens. It compiles the statement twice, over empty tables
// that have all columns as ordinary ones. One time the withheld columns have their own names, and
// one time names that no statement uses. The two programs are equal unless a name binds
// differently.
#pragma once

#include <functional>
#include <optional>

#include "query/named_tables.hpp"
#include "query/sql_text.hpp"

namespace varve::query {

enum class Naming : std::uint8_t { as_run, plain };

// A column on request that a table lacks while the statement runs.
struct WithheldColumn {
  std::string table;
  std::string name;

  // As an identifier in quotes.
  std::string quoted(Naming naming) const;
};

// Adds the columns that `table` has besides those of `offered`.
Result<void> add_withheld_columns(const NamedTable& table, const Schema& offered,
                                  std::vector<WithheldColumn>& out);

// False if no name of the statement can mean one of these columns.
bool may_miss_column(const SqlTokens& tokens, const std::vector<WithheldColumn>& withheld);

// A text that differs between two programs and contains no names; nullopt if the statement fails.
using CompileNamed = std::function<std::optional<std::string>(std::string_view statement, Naming)>;

// A warning with the spelling that plain SQL would mean, or "" if every name binds alike.
std::string binding_warning(std::string_view statement, SqlEngine engine,
                            const std::vector<WithheldColumn>& withheld,
                            const CompileNamed& compile);

}  // namespace varve::query
