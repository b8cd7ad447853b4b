// SPDX-License-Identifier: MIT OR Apache-2.0
// What the writing verbs have in common: finding the store, calling its format, saying what was
// written.
#pragma once

#include <functional>
#include <string>

#include "cli/open.hpp"
#include "cli/session.hpp"

namespace varve::cli {

// One line for each file in the lists of `detail`, such as "copied_files", that say what became of
// the files that a store's format does not know.
std::string file_lists_text(const Json& detail, std::size_t width);

// Prints what a writing verb did, or would do.
void print_write_report(Session& session, const Target& target, const WriteReport& report);

using WriteCall = std::function<Result<WriteReport>(const Target&, const WriteRequest&)>;

// Locates the store, calls, prints; gives the exit code.
Result<int> run_write(Session& session, const std::string& path, const WriteCall& call);
// The same for a verb that changes the store's log. The report names the entries that may now be
// stale.
Result<int> run_change(Session& session, const std::string& path, const WriteCall& call);

}  // namespace varve::cli
