// SPDX-License-Identifier: MIT OR Apache-2.0
// DuckDB cannot serialize a plan that reads a file, so a statement's names are checked without
// them.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::query {

// Returns the one text that a query yields. A failure must not affect later queries.
using AskDuckdb = std::function<Result<std::string>(const std::string& query)>;

// The statement with a subquery of the same name and columns in place of each file or table
// function. One that DuckDB cannot describe by itself stays.
std::string without_files(std::string_view statement, const AskDuckdb& ask);

}  // namespace varve::query
