// SPDX-License-Identifier: MIT OR Apache-2.0
// Gathers rows that are produced one at a time into the batches of a scan.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "varve/scan.hpp"

namespace varve::model {

// The values of the filter terms called `name`.
std::vector<std::string> filter_values(const Predicate& predicate, std::string_view name);

// For each column of a schema, whether a scan fills it.
using Projection = std::vector<bool>;
// The named columns, or all but the computed ones if `names` is empty. Ignores unknown names.
Projection project(const Schema& schema, const std::vector<std::string>& names);
// ErrorCode::invalid_argument if a name is unknown; `face` is "log" or "state".
Result<void> check_columns(const Schema& schema, const std::vector<std::string>& names,
                           const std::string& face);

// Takes the builder's rows as a batch without the unwanted columns, and maps it. `mapper` may be
// null.
Batch finish_batch(BatchBuilder& builder, const Projection& wanted, const BatchMapper* mapper);

// Applies a request's limit, projection and mapper. The limit must not be 0.
class RowBatcher {
 public:
  // A batch ends at `max_rows` rows or `max_bytes` bytes. All arguments outlive the object.
  RowBatcher(const Schema& schema, const ScanRequest& request, BatchSink& sink,
             std::size_t max_rows = 4096, std::size_t max_bytes = std::size_t{1} << 20)
      : builder_(schema),
        wanted_(project(schema, request.columns)),
        request_(request),
        sink_(sink),
        max_rows_(max_rows),
        max_bytes_(max_bytes) {}

  BatchBuilder& builder() { return builder_; }
  bool wants(std::size_t column) const { return wanted_[column]; }
  // Call after each BatchBuilder::end_row(). False if no more rows may be added.
  Result<bool> row_added();
  // Delivers the remaining rows; returns the number of rows of the whole scan.
  Result<std::uint64_t> finish();

 private:
  BatchBuilder builder_;
  Projection wanted_;
  const ScanRequest& request_;
  BatchSink& sink_;
  std::size_t max_rows_;
  std::size_t max_bytes_;
  std::uint64_t rows_ = 0;
};

}  // namespace varve::model
