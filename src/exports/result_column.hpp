// SPDX-License-Identifier: MIT OR Apache-2.0
// The values of a result's column as one type, laid out as Arrow has it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "query/result_type.hpp"
#include "varve/arrow_abi.hpp"
#include "varve/batch.hpp"

namespace varve::exports {

struct KindTraits {
  const char* arrow;
  const char* duckdb;
  ColumnType in_batch;  // text if a batch has no such type
};
const KindTraits& traits_of(query::ResultKind kind);

// Whether a column of that kind has null for the value.
bool is_null_as(query::ResultKind kind, const query::SqlValue& value);
// The bits of a value in a kind of fixed width; nullopt if that would change it.
std::optional<std::int64_t> fixed_bits(query::ResultKind kind, const query::SqlValue& value);
// Any value as UTF-8, which may be stored in `scratch`.
std::string_view result_text(const query::SqlValue& value, std::string& scratch);

void export_result_type(query::ResultType type, const std::string& name, ArrowSchema* out);

// For less than 2 GiB of values.
class ResultColumn : public std::enable_shared_from_this<ResultColumn> {
 public:
  explicit ResultColumn(query::ResultType type);
  // False if the value does not have the type; the column is then useless. Every value can be text.
  bool add(const query::SqlValue& value);
  // The array shares the ownership of the column.
  void export_array(ArrowArray* out) const;

 private:
  bool add_list(std::string_view json);

  query::ResultType type_;
  std::size_t rows_ = 0;
  std::vector<char> validity_;
  std::vector<char> data_;
  std::vector<std::int32_t> offsets_{0};
  std::shared_ptr<ResultColumn> elements_;  // of a list
};

}  // namespace varve::exports
