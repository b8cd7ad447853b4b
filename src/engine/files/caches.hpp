// SPDX-License-Identifier: MIT OR Apache-2.0
// Removes the caches that an engine derived from a log, before the log changes. An engine may trust
// a cache without comparing it with the log, but rebuilds one that is missing.
#pragma once

#include <string_view>
#include <vector>

#include "model/entries.hpp"
#include "varve/store.hpp"

namespace varve::model {

// The `what` of the actions below.
inline constexpr std::string_view k_remove_cache = "remove cache";

// Removes every entry of `store` that `rules` call a cache, and syncs `store` if there was one. A
// directory is first renamed, so a crash leaves it either complete or absent. The caller holds the
// store's lock, and must not change the log after an error. With `dry_run` nothing is removed.
Result<std::vector<WriteReport::Action>> invalidate_caches(io::Directory& store, EntryRules rules,
                                                           bool dry_run = false);

}  // namespace varve::model
