// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps the generation of a map readable while its writer drops, truncates and compacts.
//
// Those calls remove files at the two ends of the log, so the ends are pinned first. They link the
// other segments into the next generation, where a segment without a pin is found by its inode.
#pragma once

#include <functional>

#include "arena/read/store_map.hpp"

namespace varve::arena {

// `map.live` reads through the result for as long as that lives.
io::Pins pin_log(StoreMap& map);

// Makes a map whose files are pinned for as long as it lives.
Result<StoreMap> pin_current_map(const std::function<Result<StoreMap>()>& make_map);

}  // namespace varve::arena
