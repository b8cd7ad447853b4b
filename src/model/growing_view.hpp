// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets a reader that polls keep its view while records are only appended. Opening a view costs time
// in proportion to the store's files; extending one does not.
#pragma once

#include <cstdint>

#include "varve/store.hpp"

namespace varve::model {

enum class ViewGrowth : std::uint8_t {
  none,      // the view shows what a new one would
  appended,  // likewise, but it may have more records than before
  outdated,  // something else has changed, or could not be checked: open a new view
};

// A second base of the views that can be extended. Call the functions below instead.
class GrowingView {
 public:
  virtual ~GrowingView() = default;
  virtual bool can_grow() const = 0;
  virtual ViewGrowth grow() = 0;
};

// Such a view keeps no file of records open between calls, so it can be kept for any time.
inline bool can_grow(const StoreView& view) {
  const auto* const growing = dynamic_cast<const GrowingView*>(&view);
  return growing != nullptr && growing->can_grow();
}

// Extends the view to the present end of its log. It need not notice a write into a file that was
// complete, which no writer of the format makes.
inline ViewGrowth grow(StoreView& view) {
  auto* const growing = dynamic_cast<GrowingView*>(&view);
  return growing != nullptr ? growing->grow() : ViewGrowth::outdated;
}

}  // namespace varve::model
