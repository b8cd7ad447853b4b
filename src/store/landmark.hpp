// SPDX-License-Identifier: MIT OR Apache-2.0
// Chooses the landmark (model/cursor.hpp) of each cursor of a ContinuedScan. In a log that needs
// none, it does nothing.
#pragma once

#include <optional>
#include <vector>

#include "model/cursor.hpp"

namespace varve::store {

class LandmarkTracker {
 public:
  // Starts again at a cursor at which the log continues. Decodes only the records just before it.
  Result<void> resume(const model::Cursor& cursor, const model::CursorMaker& maker,
                      const model::LogExtent& extent, StoreView& view);
  // Takes the rows of the next batch, from `first_row` on.
  void add(const model::CursorMaker& maker, const model::LogExtent& extent, const Batch& batch,
           std::size_t first_row);

  // The landmark of a cursor within or after the last batch. The cursor's own record never serves,
  // because a marker seems new the first time that it is read.
  std::optional<model::Landmark> before(const model::Cursor& cursor) const;

 private:
  bool is_new(std::uint64_t fingerprint);

  // The records that seemed new: those of the last batch, and one before them.
  std::vector<model::Landmark> candidates_;
  // The fingerprints of the recent records, in two generations of limited size. Every record passes
  // through them, so they are flat: open addressing, at most half full, and 0 in a free slot.
  std::vector<std::uint64_t> recent_;
  std::vector<std::uint64_t> older_;
  std::size_t recent_count_ = 0;
};

}  // namespace varve::store
