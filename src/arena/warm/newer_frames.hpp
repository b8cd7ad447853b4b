// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds transactions of a newer engine among the frames that a recovery would discard.
#pragma once

#include <cstdint>
#include <optional>

#include "arena/payload/payload.hpp"
#include "arena/read/log_walk.hpp"
#include "varve/finding.hpp"

namespace varve::arena {

// The finding about the first valid frame at or after `offset` whose payload is newer. Always
// nullopt without a schema. Like every search for frames, it ends at its work limit.
Result<std::optional<Finding>> find_newer_frame(const SegmentContext& segment,
                                                const PayloadContext& payloads,
                                                std::uint64_t offset);

}  // namespace varve::arena
