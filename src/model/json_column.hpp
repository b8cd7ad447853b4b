// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "varve/batch.hpp"

namespace varve::model {

// True if each value of the column is a JSON document.
inline bool is_json_column(const Field& field) {
  return field.type == ColumnType::text &&
         (field.text_list || field.name == "record" || field.name.ends_with("_json"));
}

}  // namespace varve::model
