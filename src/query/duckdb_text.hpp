// SPDX-License-Identifier: MIT OR Apache-2.0
// text_search.hpp as functions of DuckDB.
#pragma once

#include "encoders/parquet/duckdb_api.hpp"

namespace varve::query {

// Registers casefold(TEXT) and icontains(TEXT, NEEDLE). If DuckDB refuses one, only the statements
// that use it fail.
void add_duckdb_text_functions(output::DuckdbHandle connection);

}  // namespace varve::query
