// SPDX-License-Identifier: MIT OR Apache-2.0
// Which options `varve VERB --help` shows when the verb has too many to show all.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace varve::cli {

// With the examples, this many fit on about one screen.
inline constexpr std::size_t k_max_help_options = 20;

// The names of the options that the ordinary tasks of a verb need, the most common first. `verb`
// may include an action, as in "job serve". Empty for a verb whose help shows all its options.
std::vector<std::string> ordinary_options_of(std::string_view verb);

}  // namespace varve::cli
