// SPDX-License-Identifier: MIT OR Apache-2.0
// The log as rows.
#pragma once

#include "tay/read/log_filter.hpp"

namespace varve::tay {

Result<ScanSummary> scan_log(const Snapshot& snapshot, const ScanRequest& request,
                             const Budgets& budgets, BatchSink& sink, FindingSink& findings);

}  // namespace varve::tay
