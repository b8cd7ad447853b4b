// SPDX-License-Identifier: MIT OR Apache-2.0
// How far a reader that follows a standalone log may read: up to the last finished batch.
#pragma once

#include <optional>

#include "arena/read/store_map.hpp"

namespace varve::arena {

// For one generation. A restarted writer cuts an unfinished batch and appends other frames there,
// so the caller may use only bytes that it has read after the advance() that covered them. Not
// thread-safe.
class FinishedEnd {
 public:
  // The frames before this place belong to finished batches, and stay.
  LogPlace known() const { return known_; }
  // The note in committed_end, as advance() last read it.
  const std::optional<LogPlace>& committed() const { return committed_; }

  // The batch at known(), if the last scan found it unfinished. judge() tells whether that is
  // damage.
  const std::optional<SegmentImage::Unfinished>& unfinished() const { return unfinished_; }

  // Moves known() past the frame at `wanted` if its batch is finished, and returns it. It reads
  // nothing if that is known already, if a later segment exists, or if the log's batches are not
  // atomic; and no frames if committed_end covers `wanted`. It never syncs.
  Result<LogPlace> advance(const StoreMap& map, LogPlace wanted);

 private:
  Result<void> scan(const SegmentRun& run, LogPlace wanted, bool has_note);

  LogPlace known_;
  std::optional<LogPlace> committed_;
  std::optional<SegmentImage::Unfinished> unfinished_;
  // The last segment when it ended in an unfinished batch that nobody was writing.
  std::optional<io::FileIdentity> abandoned_;
};

}  // namespace varve::arena
