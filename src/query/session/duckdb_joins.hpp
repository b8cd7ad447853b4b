// SPDX-License-Identifier: MIT OR Apache-2.0
// The joins of DuckDB's plan (duckdb_plan.hpp) that let one scan's values narrow another scan.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace varve::query {

struct ScanColumn {
  std::uint64_t scan = 0;    // as ScanUse::id
  std::uint64_t column = 0;  // of the scan's table

  friend bool operator==(const ScanColumn&, const ScanColumn&) = default;
};

// A row affects the statement's result only if its `target` equals the `source` of some row.
struct JoinKey {
  ScanColumn target;
  ScanColumn source;
};

// Leaves out what it does not recognize.
std::vector<JoinKey> join_keys(std::string_view plan);

}  // namespace varve::query
