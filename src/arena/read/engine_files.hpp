// SPDX-License-Identifier: MIT OR Apache-2.0
// What the engine's own files beside the log say about a store, and the verdict of the engine's
// verifier. No reader of the log needs these files.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "arena/read/store_map.hpp"
#include "varve/report.hpp"

namespace varve::arena {

// The global offset at which the live generation ended when the engine last wrote indices.json.
// nullopt if the file is missing or invalid, or describes another generation.
std::optional<std::uint64_t> indexed_log_end(const StoreMap& map);

// The finding for a log that ends at `end`, before indexed_log_end(). If an end marker is there, a
// writer has accepted the shorter log, and the finding is only a warning.
Finding log_shorter_than_index(const StoreMap& map, std::uint64_t indexed_end, std::uint64_t end,
                               bool has_marker);

// Checks what else makes the engine refuse or repair a store. With `as_verifier`, also reports the
// segment lengths that only its verifier rejects.
std::vector<Finding> check_engine_files(const StoreMap& map, bool as_verifier);

// The exit code of `warm-format verify` for a store with these findings.
int verifier_exit_code(const VerifyReport& report, std::span<const Finding> findings);

}  // namespace varve::arena
