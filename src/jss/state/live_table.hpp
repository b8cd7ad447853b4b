// SPDX-License-Identifier: MIT OR Apache-2.0
// The live rows of a typed table, in log order or against it. Only a later row of the same account
// can end a record, which allows four ways to read:
//
//   backwards      one pass from the newest row (backward_fold.hpp); a lookup by URI ends at that
//                  record's newest row
//   by candidates  for the first few rows: finds the next versions, and looks their URIs up
//   by reference   for a thread, or the likes of a post (referring_records.hpp)
//   by a fold      one pass from the oldest row (table_fold.hpp), which keeps the wanted columns;
//                  it reads again only the part of the log whose rows did not fit in memory
//
// The first three give up at a limit, and the fold delivers the rest.
#pragma once

#include "jss/payload/table_rows.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// `versions` asks the archive's log for the versions that `request` selects. A thread in an archive
// that is not local is read in one pass, because a second one would download its blocks again.
Result<ScanSummary> scan_live_table(StoreView& archive, bool is_local, const TableRowMaker& maker,
                                    const ScanRequest& request, const ScanRequest& versions,
                                    BatchSink& sink, FindingSink& findings);

}  // namespace varve::jss
