// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/followed_store.hpp"

#include "model/growing_view.hpp"

namespace varve::store {

bool FollowedStore::changed() {
  if (!kept_) {
    return watch_.changed();
  }
  watch_.forget();  // it has not seen what the view has
  const model::ViewGrowth growth = model::grow(*kept_);
  if (growth == model::ViewGrowth::outdated) {
    kept_.reset();
  }
  return growth != model::ViewGrowth::none;
}

Result<void> FollowedStore::read(const Poll& poll) {
  Result<std::unique_ptr<StoreView>> view = std::move(kept_);
  if (*view == nullptr) {
    view = open_();
  }
  Result<void> done = view ? poll(**view) : std::unexpected(view.error());
  if (!done) {
    watch_.forget();
  } else if (model::can_grow(**view)) {
    kept_ = *std::move(view);
  }
  return done;
}

}  // namespace varve::store
