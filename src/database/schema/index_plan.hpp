// SPDX-License-Identifier: MIT OR Apache-2.0
// How the indexes for pages change in PostgreSQL, where they are built concurrently. An index is
// built as varve_next_NAME, and becomes varve_page_NAME once it is valid and its predecessor is
// gone. The catalogue alone thus shows the next step, wherever an earlier run has stopped:
//
//   varve_next_NAME   varve_page_NAME   the step
//   invalid           anything          drop the first
//   valid             a hash index      drop the second
//   valid             another index     drop the first
//   valid             none              rename the first
//   none              a hash index      build the first; release 0.8 made those
//   none              none              build the first, if the column has never had an index
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

namespace varve::database {

struct IndexedColumn {
  std::string table;
  std::string column;
  friend bool operator==(const IndexedColumn&, const IndexedColumn&) = default;
};

// A relation whose name begins with one of the two prefixes.
struct PageIndex {
  std::string name;
  IndexedColumn target;  // empty unless it is a plain index of one column of a table of this run
  bool is_valid = true;
  bool is_hash = false;
};

struct IndexStep {
  enum class Kind : std::uint8_t { build, drop, rename };
  Kind kind;
  std::string name;
  IndexedColumn target;
  std::string new_name = {};
};

// Pure. Nullopt if nothing is left to do. No valid index has a column of `missing`.
std::optional<IndexStep> next_index_step(std::span<const PageIndex> stored,
                                         std::span<const IndexedColumn> missing);

// It may be taken, or too long.
std::string page_index_name(const std::string& table, const std::string& column);

}  // namespace varve::database
