// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns a block scan into batches. Blocks are read, decoded, filtered and mapped concurrently, and
// delivered in order.
#pragma once

#include "jss/payload/log_schema.hpp"
#include "jss/read/block_scan.hpp"
#include "jss/read/gap_warnings.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

// A request for rows of the log, checked and compiled.
struct LogScan {
  // The request outlives the result. ErrorCode::invalid_argument for a bad filter or column.
  static Result<LogScan> compile(const ScanRequest& request);
  // `window`: the number of blocks in flight.
  Result<ScanSummary> run(BlockScan& blocks, unsigned threads, unsigned window, GapWarnings& gaps,
                          BatchSink& sink, FindingSink& findings) const;

  const ScanRequest* scan_request;
  RowQuery row_query;
  Projection columns;
  PlanOptions plan_options;
};

}  // namespace varve::jss
