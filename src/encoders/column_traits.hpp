// SPDX-License-Identifier: MIT OR Apache-2.0
// What typed exports (Arrow, Parquet, DuckDB) know about a column in addition to its type.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "model/json_column.hpp"
#include "varve/batch.hpp"

namespace varve::output {

using model::is_json_column;

// True for a time that the format stores as 0 when it is not set. Typed exports write null.
inline bool zero_is_null(const Field& field) {
  return field.type == ColumnType::timestamp_us && field.name == "indexed_at";
}

// Adjacent values are all UTF-8 if their concatenation is and none starts inside a character.
inline bool are_all_utf8(const std::uint32_t* offsets, std::size_t count, const char* data) {
  const std::uint32_t end = offsets[count];
  return end == offsets[0] ||
         (base::is_utf8({data + offsets[0], end - offsets[0]}) &&
          std::none_of(offsets, offsets + count, [&](std::uint32_t at) {
            return at != end && (static_cast<unsigned char>(data[at]) & 0xC0U) == 0x80U;
          }));
}

// Returns `text` if it is UTF-8, else {"$bytes":"<base64>"}, which is stored in `scratch`.
inline std::string_view as_valid_utf8(std::string_view text, std::string& scratch) {
  if (base::is_utf8(text)) {
    return text;
  }
  scratch.clear();
  base::append_json_bytes(scratch, base::as_bytes(text));
  return scratch;
}

}  // namespace varve::output
