// SPDX-License-Identifier: MIT OR Apache-2.0
// One SQL statement over a store, with its result as Python values.
#pragma once

#include "bindings/python/requests.hpp"
#include "query/store_tables.hpp"
#include "varve/arrow_abi.hpp"

namespace varve::python {

// Returns the column names, a list with a tuple per row, the warnings and the types. The statement
// runs on DuckDB if `duckdb_installation` names the package's directory, otherwise on SQLite. Call
// it with the GIL, which it releases while the statement runs.
py::tuple run_statement(query::StoreSource source, const std::string& statement,
                        const py::dict& parameters,
                        const std::optional<std::string>& duckdb_installation,
                        FindingSink& findings);

// The members of query::ResultType, by column.
using ResultTypes = std::vector<std::pair<std::uint8_t, unsigned>>;

// Makes `out` a stream of a copy of what run_statement() has returned.
void export_result(const std::vector<std::string>& names, const py::list& rows,
                   const ResultTypes& types, ArrowArrayStream* out);

}  // namespace varve::python
