// SPDX-License-Identifier: MIT OR Apache-2.0
// A file that a repair puts back has no counterpart in the store, so it takes after its neighbours
// (StoreGuard::share_access). They may be readable by users from whom it was hidden.
#pragma once

#include <string>

#include "varve/store.hpp"

namespace varve::model {

// `staged` is about to replace `store`, and has files from `copy`, which is a backup's store or a
// plain copy. Each entry or key that `store` lacks loses the rights of other users that it
// did not have when it was copied. Syncs what it changes.
Result<void> limit_to_saved_access(const Format& format, io::FileSystem& files,
                                   const std::string& copy, const std::string& store,
                                   const std::string& staged);

}  // namespace varve::model
