// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs as rows, sorted by id; and the schedules of a Store v2, likewise.
#pragma once

#include "tay/read/examine.hpp"
#include "varve/store.hpp"

namespace varve::tay {

// Errors: invalid_argument for what does not choose among jobs.
Result<void> check_state_filters(const Predicate& predicate);

Result<ScanSummary> scan_state(const Snapshot& snapshot, const ScanRequest& request,
                               const ExamineRequest& examine_request, BatchSink& sink,
                               FindingSink& findings);
// Takes no filter.
Result<ScanSummary> scan_schedules(const Snapshot& snapshot, const ScanRequest& request,
                                   const ExamineRequest& examine_request, BatchSink& sink,
                                   FindingSink& findings);

}  // namespace varve::tay
