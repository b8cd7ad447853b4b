// SPDX-License-Identifier: MIT OR Apache-2.0
// What a run of the program does about addresses: it keeps the signatures of presigned ones out of
// everything that it prints, and it shows the pauses that a server asks for.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/session.hpp"
#include "remote/common/remote_pacer.hpp"

namespace varve::cli {

// Removes the query from each operand that is an address; hidden_query() returns it. Addresses that
// differ only in their queries get the suffixes "#2", "#3" and so on.
void hide_queries(Arguments& arguments);
std::string hidden_query(const Arguments& arguments, const std::string& operand);

// Those of --api-key-file and --ca-file that are given.
std::map<std::string, std::string> credential_options(const Session& session);

// `message` with the addresses among `words` reduced to what may be shown.
std::string without_secrets(std::string message, const std::vector<std::string>& words);

// While the result lives, pauses appear on stderr in the session's progress mode.
serve::PauseObserver show_pauses(const Session& session);

}  // namespace varve::cli
