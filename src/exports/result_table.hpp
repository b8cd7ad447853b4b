// SPDX-License-Identifier: MIT OR Apache-2.0
// The complete result of a statement, for the forms that state their types before their rows.
//
// A column has the type that its engine expects if all its values fit that. Otherwise it has the
// first of integer, real, bytes and text that they fit, and a warning names the odd value.
#pragma once

#include "query/kept_batches.hpp"
#include "query/session/sql.hpp"
#include "varve/arrow_abi.hpp"

namespace varve::exports {

// Errors: io, with the reason "scratch".
class ResultTable final : public query::SqlSink {
 public:
  // Without a directory, all rows stay in memory.
  explicit ResultTable(std::string scratch_directory) : directory_(std::move(scratch_directory)) {}

  void warning(const std::string& text) override { warnings.push_back(text); }
  void types(std::span<const query::ResultType> types) override {
    types_.assign(types.begin(), types.end());
  }
  Result<void> columns(std::span<const std::string> names) override;
  Result<bool> row(std::span<const query::SqlValue> values) override;
  // Decides the types, which can add warnings. Call it after the last row, and before the functions
  // below.
  Result<void> finish();

  // Has the distinct names. Read the values of a part with value().
  const Schema& schema() const { return schema_; }
  query::ResultType type(std::size_t column) const { return types_[column]; }
  std::size_t parts() const { return kept_->size(); }
  Result<Batch> part(std::size_t number) const;
  static query::SqlValue value(const Column& column, std::size_t row);

  void export_schema(ArrowSchema* out) const;
  Result<void> export_part(std::size_t number, ArrowArray* out) const;

  std::vector<std::string> warnings;

 private:
  Result<void> end_part();
  Result<void> warn_of_odd_value(std::size_t column, query::ResultType expected);

  std::string directory_;
  Schema schema_;
  std::vector<query::ResultType> types_;
  std::unique_ptr<BatchBuilder> builder_;
  std::unique_ptr<query::KeptBatches> kept_;
  std::string encoded_;
};

void export_result_stream(std::unique_ptr<const ResultTable> table, ArrowArrayStream* out);

}  // namespace varve::exports
