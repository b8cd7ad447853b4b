// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve verify BACKUPS --max-age DURATION`: whether each store there has a recent, intact backup.
#pragma once

#include <string>

#include "cli/session.hpp"

namespace varve::cli {

// Prints one line for each store, and returns the exit code. `directory` is that of `backup
// --into`, or one backup. Errors: ErrorCode::not_a_store if it has no backup.
Result<int> verify_backups(Session& session, const std::string& directory);

}  // namespace varve::cli
