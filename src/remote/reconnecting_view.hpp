// SPDX-License-Identifier: MIT OR Apache-2.0
// A remote view that a forked child can use. The child shares its parent's connections and lacks
// the threads that fetch ahead, so it leaks the inherited view and opens one of its own.
#pragma once

#include <functional>
#include <memory>

#include "varve/store.hpp"

namespace varve::serve {

using Connect = std::function<Result<std::unique_ptr<StoreView>>()>;

// Calls `connect` now, and again at the view's first call in each forked child. If it fails there,
// that call fails, and the next one tries again.
Result<std::unique_ptr<StoreView>> open_reconnecting(Connect connect);

}  // namespace varve::serve
