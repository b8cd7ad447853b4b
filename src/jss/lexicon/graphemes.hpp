// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts what a reader sees as characters: the extended grapheme clusters of Unicode's annex 29.
// utf8proc lacks the rule for Indic conjuncts before its release 2.9, and so counts too many.
#pragma once

#include <cstddef>
#include <string_view>

namespace varve::jss {

// A byte that is not part of a UTF-8 sequence counts as one character.
std::size_t count_graphemes(std::string_view text);

}  // namespace varve::jss
