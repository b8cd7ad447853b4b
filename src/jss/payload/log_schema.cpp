// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/log_schema.hpp"

#include "base/bytes.hpp"

namespace varve::jss {

const Schema& log_schema() {
  using enum ColumnType;
  static const Schema schema{{
      {.name = "seq", .type = uint64, .role = ColumnRole::sequence},
      {.name = "witnessed_at", .type = timestamp_us},
      {.name = "indexed_at", .type = timestamp_us},
      {.name = "kind", .type = text, .repeated_text = true},
      {.name = "did", .type = text, .repeated_text = true},
      {.name = "collection", .type = text, .repeated_text = true},
      {.name = "rkey", .type = text},
      {.name = "rev", .type = text},
      {.name = "cid", .nullable = true, .computed = true, .role = ColumnRole::derived},
      {.name = "record", .nullable = true, .computed = true, .role = ColumnRole::derived},
      {.name = "payload", .type = bytes},
      {.name = "at.segment", .type = text, .repeated_text = true, .role = ColumnRole::position},
      {.name = "at.block", .type = uint32, .role = ColumnRole::position},
      {.name = "at.row", .type = uint32, .role = ColumnRole::position},
  }};
  return schema;
}

Event event_at(const Batch& log, std::size_t row) {
  const std::vector<Column>& c = log.columns;
  const auto number = [&]<class T>(LogColumn column, T zero) {
    return c[column].layout == Column::Layout::absent ? zero : c[column].value<T>(row);
  };
  return {number(k_log_seq, std::uint64_t{}),
          number(k_log_witnessed_at, std::int64_t{}),
          number(k_log_indexed_at, std::int64_t{}),
          number(k_log_kind, std::uint8_t{}),
          c[k_log_did].bytes(row),
          c[k_log_collection].bytes(row),
          c[k_log_rkey].bytes(row),
          c[k_log_rev].bytes(row),
          base::as_bytes(c[k_log_payload].bytes(row))};
}

Result<Projection> make_projection(const std::vector<std::string>& names) {
  VARVE_TRY(model::check_columns(log_schema(), names, "log"));
  return model::project(log_schema(), names);
}

}  // namespace varve::jss
