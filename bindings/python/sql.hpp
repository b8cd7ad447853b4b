// SPDX-License-Identifier: MIT OR Apache-2.0
// One SQL statement over a store, with its result as Python values.
#pragma once

#include "query/store_tables.hpp"
#include "requests.hpp"

namespace varve::python {

// Returns the column names, a list with a tuple per row, and the warnings. The statement runs on
// DuckDB if `duckdb_installation` names the package's directory, otherwise on SQLite. Call it with
// the GIL, which it releases while the statement runs.
py::tuple run_statement(query::StoreSource source, const std::string& statement,
                        const std::optional<std::string>& duckdb_installation,
                        FindingSink& findings);

}  // namespace varve::python
