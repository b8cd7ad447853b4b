// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows of any width for a terminal, with nothing left out.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace varve::terminal {

// One for each column. They are printable(), except that they may have line feeds.
using Cells = std::vector<std::string>;

// A table in which text with spaces wraps. If the other values, such as numbers and addresses,
// leave no space for that, each row is a block with one field to a line. `width` is at least 40.
std::string fitted_rows(const Cells& header, const std::vector<Cells>& rows,
                        const std::vector<bool>& right_aligned, std::size_t width);

}  // namespace varve::terminal
