// SPDX-License-Identifier: MIT OR Apache-2.0
// A table of a store as a table function of DuckDB, for the extension and for `varve sql`.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "encoders/parquet/duckdb_api.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// What one use of a function in a statement reads. DuckDB calls the functions from its own threads,
// for several scans at once.
struct DuckdbTable {
  // Called for each scan.
  std::function<Result<std::shared_ptr<StoreTables>>()> open;
  std::shared_ptr<StoreTables> opened;  // for the first scan; not null
  TableKind kind = TableKind::log;
  Predicate predicate;
  bool terms_checked = false;  // as in TableRequest
  bool copies_rows = false;    // a scan that follows one of the same statement reads a copy
  bool reverse = false;
  std::uint64_t enough_rows = 0;  // not 0: a scan ends with the batch that reaches this number
  // If not null, it holds the stream between scans, and each scan continues the last one. All must
  // read the same columns, one after another.
  std::shared_ptr<TableStream>* continued = nullptr;
  // Takes each finding of a scan. An error fails the statement.
  std::function<Result<void>(Finding)> found;
  // Takes the verdict of a scan that reached its end, or the error that ended it. May be null.
  std::function<void(const Result<Verdict>&)> ended;
};

// Reads the parameters from DuckDB's bind information.
using DuckdbBinder = std::function<Result<DuckdbTable>(output::DuckdbHandle info)>;

// Registers the function `name`. `declare` adds its parameters and may be null. False if DuckDB
// refuses.
bool add_duckdb_table(output::DuckdbHandle connection, const std::string& name, DuckdbBinder binder,
                      const std::function<void(output::DuckdbHandle function)>& declare);

}  // namespace varve::query
