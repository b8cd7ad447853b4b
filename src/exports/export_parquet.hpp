// SPDX-License-Identifier: MIT OR Apache-2.0
// What the export of a Parquet file and the export of a Parquet dataset share.
#pragma once

#include "exports/export_target.hpp"

namespace varve::exports {

// Loads DuckDB's library from VARVE_DUCKDB if that is set; else from the installation, the user's
// data directory or the system's libraries, in this order.
Result<void> load_parquet_writer(const ExportOptions& options);

// The value of --row-group, or its default.
Result<std::size_t> row_group_rows(const ExportOptions& options);

}  // namespace varve::exports
