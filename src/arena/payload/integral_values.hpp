// SPDX-License-Identifier: MIT OR Apache-2.0
// Integers that other programs print as 7.0 or 1e3.
#pragma once

#include <string>
#include <string_view>

namespace varve::arena {

// Appends an array of mutations without white space, and with such numbers as plain digits wherever
// the format requires an integer. Metadata, times and unknown keys keep their spelling.
// JsonReader::value() must have accepted `mutations`.
void append_with_plain_integers(std::string& out, std::string_view mutations);

}  // namespace varve::arena
