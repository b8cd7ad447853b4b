// SPDX-License-Identifier: MIT OR Apache-2.0
// Names a place inside a JSON value for messages, as in `.vector.indices[1]`.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace varve::base {

// The path of the value that starts at, or contains, the byte `offset` of `text`; empty for the
// outermost value. Keys keep their escapes. Malformed text gives some path.
std::string json_path_at(std::string_view text, std::size_t offset);

// As in " (at .a[1])": where the first string, number or literal is that is not valid JSON. Empty
// if there is none, or if it is the outermost value.
std::string place_of_invalid_scalar(std::string_view text);

// The `unit` of an error about the syntax of JSON text that the user gave.
inline constexpr std::string_view k_json_syntax_unit = "JSON syntax";

// As in "line 3, column 7": the first token that cannot continue `text` as JSON, or else its end.
std::string place_of_syntax_error(std::string_view text);

}  // namespace varve::base
