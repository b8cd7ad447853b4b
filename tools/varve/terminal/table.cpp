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

std::string Table::text(std::size_t width, std::size_t indent, std::size_t hang) const {
  std::vector<std::size_t> widths(columns_.size(), 0);
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], display_width(row[i]));
    }
  }
  const bool is_pipe = width == std::size_t{k_pipe_width};
  const auto is_prose = [&](std::size_t i) {
    return i + 1 == columns_.size() && columns_[i] == Align::left;
  };
  struct Place {
    std::size_t line = 0;
    std::size_t column = 0;
  };
  std::vector<Place> places;
  for (Place next{0, indent}; const std::size_t wide : widths) {
    const std::size_t needed =
        is_prose(places.size()) ? std::min(wide, k_narrowest_last_column) : wide;
    if (!is_pipe && next.column > indent + hang && next.column + needed > width) {
      next = {next.line + 1, indent + hang};
    }
    places.push_back(next);
    next.column += wide == 0 ? 0 : wide + k_gap;
  }

  std::string out;
  const auto end_line = [&out] { out.erase(out.find_last_not_of(' ') + 1).append(1, '\n'); };
  for (std::size_t number = 0; const auto& row : rows_) {
    if (const auto heading = headings_.find(number++); heading != headings_.end()) {
      out += wrap_strictly(heading->second, width, 0) + '\n';
    }
    Place at;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string_view cell =
          std::string_view(row[i]).substr(0, row[i].find_last_not_of(' ') + 1);
      const std::size_t wide = display_width(cell);
      if (wide == 0) {
        continue;
      }
      if (at.line != places[i].line && at.column != 0) {
        end_line();
        at.column = 0;
      }
      const bool fits = is_pipe || places[i].column + widths[i] <= width;
      const std::size_t start =
          places[i].column + (columns_[i] == Align::right && fits ? widths[i] - wide : 0);
      out.append(start - at.column, ' ');
      if (is_pipe && is_prose(i)) {
        out += wrap_words(cell, std::max(width, start + k_narrowest_last_column), start);
      } else {
        out += fits ? std::string(cell) : wrap_strictly(cell, width, start);
      }
      at = {places[i].line, start + wide};
    }
    end_line();
  }
  return out;
}

}  // namespace varve::terminal
