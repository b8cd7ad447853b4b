// SPDX-License-Identifier: MIT OR Apache-2.0
// Adds a condition to the stored definition of a view, which the user may have written. It knows
// only as much SQL as it needs to find the outermost WHERE, so the database must judge each result.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace varve::database {

// Makes the condition for a row of the table that has this alias.
using RowCondition = std::function<std::string(std::string_view alias)>;

// Whether the statement names this table, other than in a string or a comment.
bool mentions_table(std::string_view statement, std::string_view table);

// The definitions that omit the rows of `table` for which the condition is false, the best first.
// `definition` is a query, or a whole `create view`.
std::vector<std::string> with_condition(std::string_view definition, std::string_view table,
                                        const RowCondition& condition);

}  // namespace varve::database
