// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/row_batcher.hpp"

#include <algorithm>

namespace varve::model {

std::vector<std::string> filter_values(const Predicate& predicate, std::string_view name) {
  std::vector<std::string> values;
  for (const FilterTerm& term : predicate.terms) {
    if (term.name == name) {
      values.push_back(term.value);
    }
  }
  return values;
}

Projection project(const Schema& schema, const std::vector<std::string>& names) {
  Projection wanted;
  for (const Field& field : schema.fields) {
    wanted.push_back(names.empty() ? !field.computed
                                   : std::ranges::find(names, field.name) != names.end());
  }
  return wanted;
}

Result<void> check_columns(const Schema& schema, const std::vector<std::string>& names,
                           const std::string& face) {
  const auto unknown =
      std::ranges::find_if(names, [&](const std::string& name) { return schema.find(name) < 0; });
  if (unknown != names.end()) {
    return fail(ErrorCode::invalid_argument, "column",
                "the " + face + " has no column " + *unknown);
  }
  return {};
}

Batch finish_batch(BatchBuilder& builder, const Projection& wanted, const BatchMapper* mapper) {
  Batch batch = builder.finish();
  for (std::size_t i = 0; i < batch.columns.size(); ++i) {
    if (!wanted[i]) {
      batch.columns[i] = Column();
    }
  }
  if (mapper != nullptr && batch.rows != 0) {
    mapper->map(batch);
  }
  return batch;
}

Result<bool> RowBatcher::row_added() {
  const bool last = ++rows_ >= request_.limit;
  if (!last && builder_.rows() < max_rows_ && builder_.data_bytes() < max_bytes_) {
    return true;
  }
  VARVE_ASSIGN(const bool more, sink_.consume(finish_batch(builder_, wanted_, request_.mapper)));
  return more && !last;
}

Result<std::uint64_t> RowBatcher::finish() {
  if (builder_.rows() != 0) {
    VARVE_TRY(sink_.consume(finish_batch(builder_, wanted_, request_.mapper)));
  }
  return rows_;
}

}  // namespace varve::model
