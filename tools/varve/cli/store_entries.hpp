// SPDX-License-Identifier: MIT OR Apache-2.0
// The entries of a store's directory that a report must mention although the command left them
// alone.
#pragma once

#include <string>
#include <vector>

#include "cli/open.hpp"

namespace varve::cli {

// What `verify` does not read. Both lists are empty for a single file or a remote store.
std::vector<std::string> unchecked_entries(const Session& session, const Target& target);

// What the format does not know, and so may have been derived from the log.
std::vector<std::string> unknown_entries(const Session& session, const Target& target);

// "a, b and 3 more", safe to print.
std::string entries_text(const std::vector<std::string>& paths);

}  // namespace varve::cli
