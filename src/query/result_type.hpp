// SPDX-License-Identifier: MIT OR Apache-2.0
// The values in the result of a statement, and what they stand for.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>

namespace varve::query {

struct SqlBlob {
  std::string_view bytes;
};
// NULL, INTEGER, REAL, TEXT (UTF-8), BLOB. Texts and blobs are borrowed until the next row.
using SqlValue = std::variant<std::monostate, std::int64_t, double, std::string_view, SqlBlob>;

// Pickled results of the Python package have these numbers.
enum class ResultKind : std::uint8_t {
  integer,
  real,
  bytes,
  text,
  boolean,
  unsigned_integer,  // beyond 63 bits as digits
  time,              // in microseconds, or as text
  time_ms,
  local_time,  // as text without a zone
  date,        // as text
  time_unless_zero,
};

// What an engine expects of a column. Its values may still differ, since SQLite has no fixed types.
struct ResultType {
  ResultKind kind = ResultKind::integer;
  unsigned list_depth = 0;  // not 0: JSON arrays, nested this deep
};

}  // namespace varve::query
