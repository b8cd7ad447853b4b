// SPDX-License-Identifier: MIT OR Apache-2.0
// Step 4 of a compaction (queue/engine/compactor.hpp): copies the records that the log gained after
// the state was frozen to the tail of the new epoch.
#pragma once

#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

// Where the next record of a log begins.
struct LogPosition {
  std::uint64_t segment_id = 0;
  std::uint64_t offset = 0;
  std::uint64_t sequence = 0;
};

struct TailCopy {
  LogPosition copied;
  Schedules schedules;  // as frozen; then with their revisions in the new epoch

  // Copies up to `end`, and calls `progress` with the size of each record. ErrorCode::damaged,
  // reason `changed_view`, if `segments` no longer has the records intact.
  Result<void> advance(const io::Directory& segments, const LogPosition& end, EpochBuilder& to,
                       const std::function<Result<void>(std::uint64_t bytes)>& progress);
};

}  // namespace varve::tay
