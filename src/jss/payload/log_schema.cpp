// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/log_schema.hpp"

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

Result<Projection> make_projection(const std::vector<std::string>& names) {
  VARVE_TRY(model::check_columns(log_schema(), names, "log"));
  return model::project(log_schema(), names);
}

}  // namespace varve::jss
