// SPDX-License-Identifier: MIT OR Apache-2.0
// Batches made into the row groups of a Parquet file, by DuckDB.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "encoders/arrow/arrow_layout.hpp"
#include "store/row_stream.hpp"
#include "varve/scan.hpp"

namespace varve::output {

// Of the numbers in some rows.
struct NumberRange {
  std::uint64_t lowest = UINT64_MAX;
  std::uint64_t highest = 0;
  bool ascends = true;

  bool empty() const { return lowest > highest; }
  // Takes the rows behind these.
  void add(const NumberRange& behind) {
    ascends = ascends && behind.ascends && (behind.empty() || behind.lowest >= highest);
    lowest = std::min(lowest, behind.lowest);
    highest = std::max(highest, behind.highest);
  }
};

struct RowGroup {
  std::string_view file;  // a whole Parquet file that holds it
  NumberRange numbers;    // of ParquetRequest::numbered_by
};

struct ParquetRequest {
  const Schema* schema = nullptr;
  ArrowNode layout;      // which columns, and which of them are members of structs
  int numbered_by = -1;  // the field whose numbers are told of each row group; -1: none
  std::size_t row_group_rows = 122'880;
  unsigned threads = 0;  // 0: all cores
};

// Takes the batches of one scan. A row group ends with the first batch that takes it to
// `row_group_rows`, or to 256 MiB of text and bytes. Several are made side by side, in memory.
class ParquetWriter final : public BatchSink {
 public:
  // Called for each row group, in order, on a thread of the writer's own. False ends the writing.
  // Where there are no rows at all, there is one call with a file that has none.
  using Take = std::function<Result<bool>(const RowGroup& group)>;

  // load_duckdb must have succeeded.
  static Result<std::unique_ptr<ParquetWriter>> start(ParquetRequest request, Take take);
  ParquetWriter(const ParquetWriter&) = delete;
  ParquetWriter& operator=(const ParquetWriter&) = delete;
  // Before finish(): drops what was not taken yet.
  ~ParquetWriter() override;

  // False once something has failed; finish() says what.
  Result<bool> consume(Batch batch) override;
  // Waits until the last row group was taken.
  Result<void> finish();

 private:
  struct Impl;
  explicit ParquetWriter(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::output
