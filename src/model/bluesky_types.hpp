// SPDX-License-Identifier: MIT OR Apache-2.0
// The record types that the whole network uses. An application keeps copies of their lexicons
// because its own refer to them, and rarely wants their records.
#pragma once

#include <string_view>

namespace varve::model {

inline bool is_bluesky_type(std::string_view nsid) {
  return nsid.starts_with("app.bsky.") || nsid.starts_with("chat.bsky.") ||
         nsid.starts_with("com.atproto.");
}

}  // namespace varve::model
