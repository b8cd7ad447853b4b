// SPDX-License-Identifier: MIT OR Apache-2.0
// A DuckDB database in memory that fetches no extension and spills nothing to disk.
#pragma once

#include <memory>
#include <string>

#include "encoders/parquet/duckdb_api.hpp"

namespace varve::output {

// For COPY. zstd's level 3 takes twice as long for 6 % less, and trying a larger dictionary costs
// as much as compressing a column of distinct values.
inline constexpr const char* k_parquet_options =
    "FORMAT parquet, COMPRESSION zstd, COMPRESSION_LEVEL 1, DICTIONARY_SIZE_LIMIT 4096, "
    "USE_TMP_FILE false";
// To be run before COPY. With statistics, DuckDB 2 declares a column required if it has no null,
// so the schema would differ between files.
inline constexpr const char* k_keep_columns_optional =
    "SET disabled_optimizers = 'statistics_propagation'";

// The result of a statement.
class DuckdbRows {
 public:
  DuckdbRows() = default;
  DuckdbRows(const DuckdbRows&) = delete;
  DuckdbRows& operator=(const DuckdbRows&) = delete;
  ~DuckdbRows();

  DuckdbResult* result() { return &result_; }
  // The next chunk, valid until the next call; null at the end.
  Result<DuckdbHandle> next_chunk();

 private:
  DuckdbResult result_{};
  DuckdbHandle chunk_ = nullptr;
};

// The TEXT or BLOB value in a row of a vector, and whether any value there is null.
std::string_view duckdb_text_at(DuckdbHandle vector, std::size_t row);
bool duckdb_is_null_at(DuckdbHandle vector, std::size_t row);

// For one thread. load_duckdb must have succeeded. Errors: io, reason "duckdb".
class DuckdbDatabase {
 public:
  static Result<std::unique_ptr<DuckdbDatabase>> open(unsigned threads);
  DuckdbDatabase(const DuckdbDatabase&) = delete;
  DuckdbDatabase& operator=(const DuckdbDatabase&) = delete;
  ~DuckdbDatabase();

  DuckdbHandle connection() const { return connection_; }
  // From now on, a statement fails once the caller's poll asks for that (base/interrupt.hpp).
  void allow_interruption() { interruptible_ = true; }
  // Runs exactly one statement to its end.
  Result<void> run(const std::string& sql);
  // Runs any number of statements.
  Result<void> run_all(const std::string& sql);
  // Starts exactly one statement, whose rows are computed as they are fetched.
  Result<void> start(const std::string& sql, DuckdbRows& rows);

 private:
  DuckdbDatabase() = default;

  DuckdbHandle database_ = nullptr;
  DuckdbHandle connection_ = nullptr;
  bool interruptible_ = false;
};

}  // namespace varve::output
