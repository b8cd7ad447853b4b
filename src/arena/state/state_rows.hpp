// SPDX-License-Identifier: MIT OR Apache-2.0
// The live state as rows of the state face, and as lines of CONTRACT section 6.
#pragma once

#include <string>
#include <vector>

#include "arena/state/state.hpp"
#include "varve/batch.hpp"
#include "varve/scan.hpp"

namespace varve::arena {

const Schema& state_schema();

// Delivers the state's rows: vectors, atoms, composites, documents, derived, triples, relations,
// relation types, rules; within a kind by id, rules as they were declared. A filter `id` selects
// the rows that carry it as id, end or name. Returns the number of rows.
Result<std::uint64_t> scan_live_state(const LiveState& state, const ScanRequest& request,
                                      BatchSink& sink);

// Appends one row as a line.
void append_state_line(std::string& out, const Batch& batch, std::size_t row);

}  // namespace varve::arena
