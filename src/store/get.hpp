// SPDX-License-Identifier: MIT OR Apache-2.0
// Looking one thing up in any store.
#pragma once

#include <string>

#include "varve/store.hpp"

namespace varve::store {

// As the view's own get(). But "not found" is only true of a store that could be read: in a hurt
// one the error is that of the damage, which may have it.
Result<GetResult> get(StoreView& view, const std::string& key, const RenderOptions& options,
                      FindingSink& findings);

// The same for a caller that takes the result as the answer (store/complete_scan.hpp). The history
// of a record, and an item's absence, are not known at damage or, unless `allow_gap`, at an open
// gap.
Result<GetResult> get_completely(StoreView& view, const std::string& store, const std::string& key,
                                 const RenderOptions& options, bool allow_gap,
                                 FindingSink& findings);

}  // namespace varve::store
