// SPDX-License-Identifier: MIT OR Apache-2.0
// The retention of a rebuilt epoch. Only the manifest stores it, and that may be the damaged file.
#pragma once

#include <chrono>

#include "tay/read/v2_root.hpp"
#include "varve/salvage.hpp"

namespace varve::tay {

// The manifest whose retention the new epoch gets: the store's own, or else a copy's, or else one
// that keeps ended jobs forever. In the last two cases it adds a consequence to `report`.
Manifest manifest_with_retention(io::FileSystem& files, const Snapshot& snapshot,
                                 const SalvageRequest& request, SalvageReport& report);

// Tells the operator that the repaired queue has a backup's retention.
Consequence retention_from_copy(std::chrono::minutes retention);

}  // namespace varve::tay
