// SPDX-License-Identifier: MIT OR Apache-2.0
// The state face.
#include "arena/commands/view.hpp"

#include "arena/commands/log_rows.hpp"
#include "arena/state/fold.hpp"
#include "arena/state/state_rows.hpp"
#include "model/state_census.hpp"

namespace varve::arena {

Result<Verdict> ArenaView::fold(LiveState& state, bool partial, unsigned threads,
                                FindingSink& findings, bool is_optional) {
  if (map_.refusal && !partial) {
    Error error = *map_.refusal;
    error.path = map_.path + "/" + error.path;
    return std::unexpected(std::move(error));
  }
  FoldRequest request;
  request.partial = partial;
  request.skips_other_payloads = is_optional && map_.store_is_arena && !map_.schema_present;
  request.walk = walk_options(Policy::strict, threads);

  return fold_log(map_, payloads_, request, state, findings);
}

Result<ScanSummary> ArenaView::scan_state(const ScanRequest& request, BatchSink& sink,
                                          FindingSink& findings) {
  ScanSummary summary;
  LiveState state(payloads_.rules.meaning_enabled, payloads_.rules.dimensions.value_or(0));
  VARVE_ASSIGN(summary.verdict, fold(state, request.partial, request.threads, findings,
                                     request.options.contains(model::k_optional_state_option)));
  VARVE_ASSIGN(summary.rows, scan_live_state(state, request, sink));
  return summary;
}

const Schema& ArenaView::schema(Face face) const {
  return face == Face::state ? state_schema() : log_schema();
}

}  // namespace varve::arena
