// SPDX-License-Identifier: MIT OR Apache-2.0
// A DuckDB that makes Parquet files of one row group in memory.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "encoders/arrow/arrow_layout.hpp"
#include "encoders/parquet/duckdb_database.hpp"
#include "encoders/parquet/memory_file.hpp"
#include "varve/batch.hpp"

namespace varve::output {

// For one thread. load_duckdb must have succeeded.
class RowGroupMaker {
 public:
  // The schema outlives the object. `json_type`: as for add_duckdb_column.
  static Result<std::unique_ptr<RowGroupMaker>> open(const Schema& schema, const ArrowNode& layout,
                                                     bool json_type = false);
  RowGroupMaker(const RowGroupMaker&) = delete;
  RowGroupMaker& operator=(const RowGroupMaker&) = delete;
  ~RowGroupMaker();

  // The file of all rows of the batches, in their order.
  Result<std::string> make(const std::vector<Batch>& batches);

 private:
  RowGroupMaker(const Schema& schema, const ArrowNode& layout);
  static RowGroupMaker& of(void* extra) { return *static_cast<RowGroupMaker*>(extra); }
  static void bind_rows(DuckdbHandle info);
  static void fill_rows(DuckdbHandle info, DuckdbHandle chunk);
  Result<void> set_up();

  const Schema& schema_;
  bool json_type_ = false;
  std::vector<std::size_t> fields_;     // of the schema, in the order of the table's columns
  std::string copy_;                    // the statement
  std::unique_ptr<MemoryFile> memory_;  // DuckDB writes to it
  std::unique_ptr<DuckdbDatabase> database_;
  // Where the rows come from while a statement runs.
  const std::vector<Batch>* batches_ = nullptr;
  std::size_t batch_ = 0;
  std::size_t row_ = 0;
};

}  // namespace varve::output
