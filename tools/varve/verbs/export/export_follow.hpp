// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string>

#include "cli/session.hpp"

namespace varve::cli {

// Runs `export --follow` as a service, and returns its exit code.
Result<int> follow_into_database(Session& session, const std::string& path);

}  // namespace varve::cli
