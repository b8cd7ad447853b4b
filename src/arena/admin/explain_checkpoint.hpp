// SPDX-License-Identifier: MIT OR Apache-2.0
// `explain` for documents.ckpt: its header and its sections.
#pragma once

#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"
#include "engine/explain_rows.hpp"

namespace varve::arena {

// For a map that starts with a checkpoint. Returns the verdict of the file.
Result<Verdict> explain_checkpoint(const StoreMap& map, const PayloadContext& payloads,
                                   std::uint64_t max_bytes, model::ExplainRows& rows,
                                   FindingSink& findings);

}  // namespace varve::arena
