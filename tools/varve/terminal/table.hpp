// SPDX-License-Identifier: MIT OR Apache-2.0
// Aligned columns for a table that fits in memory. The last column takes the width that is left and
// is broken between words.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace varve::terminal {

class Table {
 public:
  enum class Align : unsigned char { left, right };

  explicit Table(std::vector<Align> columns) : columns_(std::move(columns)) {}
  explicit Table(std::size_t left_columns) : columns_(left_columns, Align::left) {}
  // As many cells as columns, or fewer; cells may hold colour codes.
  void add(std::vector<std::string> cells) { rows_.push_back(std::move(cells)); }
  // A line of its own above the next row.
  void add_heading(std::string text) { headings_[rows_.size()] = std::move(text); }
  bool empty() const { return rows_.empty(); }
  // Lines begun with `indent` spaces. On a terminal none is longer than `width`: columns that do
  // not fit continue on the next line, `hang` spaces further in. A pipe gets longer lines instead.
  std::string text(std::size_t width, std::size_t indent = 0, std::size_t hang = 4) const;

 private:
  std::vector<Align> columns_;
  std::vector<std::vector<std::string>> rows_;
  std::map<std::size_t, std::string> headings_;  // by row
};

}  // namespace varve::terminal
