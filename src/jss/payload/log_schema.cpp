// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/log_schema.hpp"

namespace varve::jss {

const Schema& log_schema() {
  static const Schema schema = [] {
    Schema s;
    const auto add = [&](const char* name, ColumnType type) -> Field& {
      s.fields.push_back(Field{.name = name, .type = type});
      return s.fields.back();
    };
    add("seq", ColumnType::uint64);
    add("witnessed_at", ColumnType::timestamp_us);
    add("indexed_at", ColumnType::timestamp_us);
    add("kind", ColumnType::text).repeated_text = true;
    add("did", ColumnType::text).repeated_text = true;
    add("collection", ColumnType::text).repeated_text = true;
    add("rkey", ColumnType::text);
    add("rev", ColumnType::text);
    for (const char* name : {"cid", "record"}) {
      Field& field = add(name, ColumnType::text);
      field.nullable = true;
      field.computed = true;
    }
    add("payload", ColumnType::bytes);
    add("at.segment", ColumnType::text).repeated_text = true;
    add("at.block", ColumnType::uint32);
    add("at.row", ColumnType::uint32);
    return s;
  }();
  return schema;
}

Result<Projection> make_projection(const std::vector<std::string>& names) {
  VARVE_TRY(model::check_columns(log_schema(), names, "log"));
  return model::project(log_schema(), names);
}

}  // namespace varve::jss
