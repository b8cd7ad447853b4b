// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/table.hpp"

#include <algorithm>

#include "terminal/stream.hpp"
#include "terminal/style.hpp"

namespace varve::terminal {

namespace {

constexpr std::size_t k_gap = 2;
constexpr std::size_t k_narrowest_last_column = 24;

}  // namespace

std::string Table::text(std::size_t width, std::size_t indent) const {
  std::vector<std::size_t> widths(columns_.size(), 0);
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], display_width(row[i]));
    }
  }
  std::size_t last_start = indent;
  for (std::size_t i = 0; i + 1 < widths.size(); ++i) {
    last_start += widths[i] == 0 ? 0 : widths[i] + k_gap;
  }
  // Where too little is left for the last column, a terminal gets it on a line of its own and a
  // pipe gets longer lines.
  if (width == std::size_t{k_pipe_width}) {
    width = std::max(width, last_start + k_narrowest_last_column);
  }
  const bool stacked = last_start + std::min(widths.back(), k_narrowest_last_column) > width;

  std::string out;
  for (const auto& row : rows_) {
    std::string line(indent, ' ');
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::size_t padding = widths[i] - display_width(row[i]);
      if (i + 1 == columns_.size() && stacked && i != 0) {
        line.erase(line.find_last_not_of(' ') + 1);
        if (!row[i].empty()) {
          line += '\n' + std::string(indent + 2 * k_gap, ' ');
          line += wrap_words(row[i], width, indent + 2 * k_gap);
        }
      } else if (i + 1 == columns_.size()) {
        line += columns_[i] == Align::right ? std::string(padding, ' ') + row[i]
                                            : wrap_words(row[i], width, last_start);
      } else if (widths[i] != 0) {
        line += columns_[i] == Align::right ? std::string(padding, ' ') + row[i]
                                            : row[i] + std::string(padding, ' ');
        line.append(k_gap, ' ');
      }
    }
    line.erase(line.find_last_not_of(' ') + 1);
    out += line + '\n';
  }
  return out;
}

}  // namespace varve::terminal
