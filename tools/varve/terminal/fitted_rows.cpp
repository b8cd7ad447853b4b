// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/fitted_rows.hpp"

#include <algorithm>
#include <numeric>
#include <ranges>

#include "terminal/style.hpp"

namespace varve::terminal {

namespace {

constexpr std::size_t k_cell_gap = 2;
constexpr std::size_t k_min_prose_width = 30;

// At least one line.
Cells cell_lines(std::string_view cell, std::size_t width) {
  Cells lines;
  for (const auto part : std::views::split(cell, '\n')) {
    const std::string line(part.begin(), part.end());
    if (display_width(line) <= width) {
      lines.push_back(line);
      continue;
    }
    const std::string wrapped = wrap_strictly(line, width, 0);
    for (const auto piece : std::views::split(wrapped, '\n')) {
      lines.emplace_back(piece.begin(), piece.end());
    }
  }
  return lines.empty() ? Cells(1) : lines;
}

// Empty if the columns do not fit side by side.
std::vector<std::size_t> fitted_widths(const Cells& header, const std::vector<Cells>& rows,
                                       std::size_t width) {
  std::vector<std::size_t> wanted;
  std::vector<std::size_t> given;
  for (std::size_t i = 0; i < header.size(); ++i) {
    std::size_t widest = std::max<std::size_t>(display_width(header[i]), 1);
    bool is_prose = false;
    for (const Cells& row : rows) {
      widest = std::max(widest, display_width(row[i]));
      is_prose = is_prose || row[i].contains(' ');
    }
    wanted.push_back(widest);
    given.push_back(is_prose ? std::min(widest, k_min_prose_width) : widest);
  }
  std::size_t used = std::accumulate(given.begin(), given.end(), k_cell_gap * (given.size() - 1));
  for (std::size_t i = 0; used < width && given != wanted; i = (i + 1) % given.size()) {
    if (given[i] < wanted[i]) {
      ++given[i];
      ++used;
    }
  }
  return used <= width ? given : std::vector<std::size_t>();
}

std::string side_by_side(const Cells& row, const std::vector<std::size_t>& widths,
                         const std::vector<bool>& right_aligned) {
  Cells lines;
  for (std::size_t i = 0, start = 0; i < row.size(); start += widths[i++] + k_cell_gap) {
    const Cells cell = cell_lines(row[i], widths[i]);
    lines.resize(std::max(lines.size(), cell.size()));
    for (std::size_t n = 0; n < cell.size(); ++n) {
      const std::size_t at = start + (right_aligned[i] ? widths[i] - display_width(cell[n]) : 0);
      lines[n].append(at - display_width(lines[n]), ' ').append(cell[n]);
    }
  }
  std::string out;
  for (const std::string& line : lines) {
    out.append(line, 0, line.find_last_not_of(' ') + 1).append(1, '\n');
  }
  return out;
}

std::string field_blocks(const Cells& header, const std::vector<Cells>& rows, std::size_t width) {
  std::size_t names = 0;
  for (const std::string& name : header) {
    names = std::clamp(display_width(name), names, width / 2);
  }
  const std::vector widths{names, width - names - k_cell_gap};
  std::string out;
  for (const Cells& row : rows) {
    out += out.empty() ? "" : "\n";
    for (std::size_t i = 0; i < row.size(); ++i) {
      // An address moves to a line of its own if that keeps it in one piece.
      const std::size_t wide = display_width(row[i]);
      const bool moves = wide > widths.back() && wide + k_cell_gap <= width &&
                         row[i].find_first_of(" \n") == std::string::npos;
      out += side_by_side({header[i], moves ? "" : row[i]}, widths, {false, false});
      out += moves ? std::string(k_cell_gap, ' ') + row[i] + '\n' : "";
    }
  }
  return rows.empty() ? "no rows\n" : out;
}

}  // namespace

std::string fitted_rows(const Cells& header, const std::vector<Cells>& rows,
                        const std::vector<bool>& right_aligned, std::size_t width) {
  const std::vector<std::size_t> widths = fitted_widths(header, rows, width);
  if (widths.empty()) {
    return field_blocks(header, rows, width);
  }
  Cells rule;
  for (const std::size_t wide : widths) {
    rule.emplace_back(wide, '-');
  }
  std::string tight;
  std::string spaced;  // shows where a row of several lines ends
  for (const Cells& row : rows) {
    const std::string lines = side_by_side(row, widths, right_aligned);
    tight += lines;
    spaced += (spaced.empty() ? "" : "\n") + lines;
  }
  return side_by_side(header, widths, right_aligned) + side_by_side(rule, widths, right_aligned) +
         (std::ranges::count(tight, '\n') == std::ssize(rows) ? tight : spaced);
}

}  // namespace varve::terminal
