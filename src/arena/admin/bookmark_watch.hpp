// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides whether a salvage may leave the store's bookmark ahead of its documents. A program
// resumes its indexing at the bookmark, so it would never write the lost batches again.
//
//   the last bookmark that is kept            is ahead if records were lost
//   ends a batch                              before it
//   is alone in its frame, in a generation    anywhere: Warm's compaction writes it first
#pragma once

#include <cstdint>
#include <span>

#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"
#include "varve/salvage.hpp"

namespace varve::arena {

enum class BookmarkRole : std::uint8_t {
  none,
  ends_batch,
  alone,
  unreadable,  // the payload is encrypted or newer, so it may be either
};

// `mutations` are those that look_at_payload() has decoded for `view`.
BookmarkRole bookmark_in(const PayloadView& view, std::span<const Mutation> mutations);

class BookmarkWatch {
 public:
  // For each frame that is kept, in order. `report` accounts for everything before the frame.
  void keep_frame(BookmarkRole bookmark, const SalvageReport& report);
  // Adds `bookmark_ahead` to the complete report if it applies.
  void state_consequence(const StoreMap& map, SalvageReport& report) const;

 private:
  BookmarkRole last_ = BookmarkRole::none;
  bool follows_loss_ = false;
};

}  // namespace varve::arena
