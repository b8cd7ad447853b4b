// SPDX-License-Identifier: MIT OR Apache-2.0
// What --app asks of the accounts' servers without being told to: the history and the authors of
// the application's own record types.
#pragma once

#include "feed/feed.hpp"

namespace varve::feed {

// Call it once `asked.collections` is complete. It changes nothing without `is_app`. Afterwards,
// `record.accounts` is set only if those servers are asked. Errors: a malformed URL.
Result<void> apply_app_defaults(FeedOptions& options);

}  // namespace varve::feed
