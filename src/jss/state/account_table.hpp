// SPDX-License-Identifier: MIT OR Apache-2.0
// The table `accounts`: the latest handle and status of each account that has an identity or
// account row, in the order of the DIDs.
#pragma once

#include "varve/store.hpp"

namespace varve::jss {

const Schema& account_schema();

// The scan of the log that answers a request for this table.
ScanRequest account_events(const ScanRequest& request);

// Like the state, it refuses an incomplete archive unless the request is partial. Ranges apply to
// an account's latest row.
Result<ScanSummary> scan_accounts(StoreView& archive, const ScanRequest& request, BatchSink& sink,
                                  FindingSink& findings);

}  // namespace varve::jss
