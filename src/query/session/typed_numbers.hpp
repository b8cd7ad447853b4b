// SPDX-License-Identifier: MIT OR Apache-2.0
// Parameters that a person has typed. One that looks like a number is a number, so it has lost its
// spelling (3.10) and no longer equals text (the hashtag 2026).
#pragma once

#include "query/sql_parameters.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

using TypedParameters = std::map<std::string, std::string>;  // what was typed, by name

// Only a plain integer or decimal is a number: 007 and '7' are text.
SqlParameters parameter_values(const TypedParameters& typed);

// A warning for each number that the statement uses as text, if that would miss the typed text.
// `statement` still has its parameters. There are no warnings about one that does not compile.
std::vector<std::string> misread_numbers(StoreTables& tables, std::string_view statement,
                                         SqlEngine engine, const TypedParameters& typed);

}  // namespace varve::query
