// SPDX-License-Identifier: MIT OR Apache-2.0
// The lists in a report's detail that say what became of the files that a store's format does not
// know: "copied_files", "saved_files", "left_behind" and "changed_while_copied".
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "varve/json.hpp"

namespace varve::cli {

bool is_file_list(std::string_view key);

// One line per file; empty if the detail has no such list.
std::string file_lists_text(const Json& detail, std::size_t width);

}  // namespace varve::cli
