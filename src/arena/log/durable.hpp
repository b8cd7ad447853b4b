// SPDX-License-Identifier: MIT OR Apache-2.0
// For a reader that must not pass on a record which a power failure could take back.
#pragma once

#include <chrono>
#include <optional>

#include "arena/read/store_map.hpp"

namespace varve::arena {

// How long to wait for the writer's sync, which saves one. A writer that has not yet synced up to
// `settled`, as far as this reader did before, is not waited for.
struct SyncPatience {
  std::chrono::milliseconds wait = {};
  LogPlace settled = {};
};

// The note in committed_end once it reaches `end`; unset if it does not within that patience.
std::optional<LogPlace> await_committed_end(const StoreMap& map, LogPlace end,
                                            const SyncPatience& patience);

// Makes the frames of the map's generation before `end` durable. The caller has read them. Nothing
// is synced where the writer is known to have done so: it syncs a segment before it begins the
// next, and may keep committed_end. Needs no write access. Returns a place up to which frames are
// durable.
Result<LogPlace> make_durable(const StoreMap& map, LogPlace end, const SyncPatience& patience = {});

// Makes durable that this is the live generation, whose predecessor may lack some of its records.
Result<void> make_generation_durable(const StoreMap& map);

}  // namespace varve::arena
