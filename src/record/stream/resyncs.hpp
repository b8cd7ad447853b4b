// SPDX-License-Identifier: MIT OR Apache-2.0
// Resyncs that may be unfinished, and the records that their syncs have ended.
//
// A resync is a sync row and then every record of the account, under the sync's revision. Nothing
// marks its end. Both functions read only the archive's rows, so a crash loses nothing they need.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "record/archive/recorded_archive.hpp"
#include "record/stream/account_rule.hpp"

namespace varve::serve {

struct Resync {
  std::string did;
  std::uint64_t seq = 0;   // of its sync row
  std::uint64_t rows = 0;  // that restate it, among the archive's last ones
  // No other row has followed it, or its host mixes it with other rows.
  bool is_open = false;
};

// The resyncs that had a row in the last moments of the archive.
Result<std::vector<Resync>> find_last_resyncs(RecordedArchive& archive,
                                              const RecordOptions& options);

// Visits, in batches, the records that were live before the sync and have had no row since, unless
// a compaction has removed them. `visit` may append, and returns whether to continue.
Result<void> visit_ended_records(RecordedArchive& archive, const Resync& resync,
                                 const jss::EventVisitor& visit);

}  // namespace varve::serve
