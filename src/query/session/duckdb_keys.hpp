// SPDX-License-Identifier: MIT OR Apache-2.0
// The keys that DuckDB's plan (duckdb_plan.hpp) demands of a scan's rows after it has read them: in
// joins, subqueries, lists of constants, and alternatives over several columns.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace varve::query {

struct ScanColumn {
  std::uint64_t scan = 0;    // as ScanUse::id
  std::uint64_t column = 0;  // of the scan's table

  friend auto operator<=>(const ScanColumn&, const ScanColumn&) = default;
};

// Some texts: these constants, and the values of these columns. A list counts as its elements.
struct KeyValues {
  std::set<std::string> constants = {};
  std::set<ScanColumn> sources = {};

  void add(const KeyValues& more) {
    constants.insert(more.constants.begin(), more.constants.end());
    sources.insert(more.sources.begin(), more.sources.end());
  }
};

// A row of the scan affects the statement's result only if at least one of these columns has one of
// its values.
struct KeyCondition {
  std::uint64_t scan = 0;
  std::map<std::uint64_t, KeyValues> by_column = {};
};

// Each condition holds by itself. Leaves out what it does not recognize.
std::vector<KeyCondition> key_conditions(std::string_view plan);

}  // namespace varve::query
