// SPDX-License-Identifier: MIT OR Apache-2.0
// Compares one face of two stores of the same format, in bounded memory.
//
// 1. Both scans run concurrently. A row is identified by its `value` and `sequence` columns.
// 2. While the rows at the front are equal, both are consumed, a batch at a time. A format may
//    decode a unit once if both stores have the same bytes (model/unit_cache.hpp).
// 3. At a difference, a window of rows is read on each side. The rows before the nearest pair of
//    equal rows (or both whole windows, if there is none) are reported as missing from the other.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "model/state_census.hpp"
#include "varve/store.hpp"

namespace varve::store {

struct DiffInput {
  std::shared_ptr<StoreView> view;
  FindingSink& findings;  // called on the caller's thread
};

struct DiffSummary {
  std::uint64_t same = 0;
  std::uint64_t only_a = 0;
  std::uint64_t only_b = 0;
  Verdict verdict = Verdict::clean;  // the worse of the two scans
  bool stopped = false;              // the counts are incomplete
  std::uint64_t search_steps = 0;    // rows that were indexed or looked up to find common ones
};

// Receives a row that only one store has, as a JSON line without a line feed. False stops the diff.
using DiffHandler = std::function<Result<bool>(bool in_a, std::string_view line)>;

struct DiffCensus {
  // The diff of the logs feeds it. A diff of the parts of the state that it excluded takes from it
  // where the counted rows lie, so that lines come in the same order as without it. May be null.
  model::StateCensus* census = nullptr;
  bool stop_if_abandoned = false;
};

// `handler` may be empty; rows are then only counted. Fails if either scan fails.
Result<DiffSummary> diff(const DiffInput& a, const DiffInput& b, const ScanRequest& request,
                         const RenderOptions& render, const DiffHandler& handler,
                         DiffCensus census = {});

// Compares two states that have records by account, collection and key, by those and their payloads
// alone. It is exact however many rows differ. ErrorCode::invalid_argument for other states.
Result<DiffSummary> diff_content(const DiffInput& a, const DiffInput& b, const ScanRequest& request,
                                 const RenderOptions& render, const DiffHandler& handler);

// Reports the parts in which two values differ, as lines {"path": JSON Pointer, "value": ...}.
// Objects are compared by key; arrays by position, after their common start and end.
Result<void> diff_values(const Json& a, const Json& b, const RenderOptions& render,
                         const DiffHandler& handler);

}  // namespace varve::store
