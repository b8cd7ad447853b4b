// SPDX-License-Identifier: MIT OR Apache-2.0
// Commits a transaction that creates very many allocations. The file goes through the states of an
// ordinary commit and a flush, but the new allocations bypass the piece tables and the flush's
// plan, which cost about a microsecond and 400 bytes for each.
//
// 1. Encode their pages, and take space for them. The journal thus ends up last in the file, where
//    closing cuts it off.
// 2. Append the whole transaction to the journal, which commits it.
// 3. Flush, with those pages. If that finds no space, apply the records as any commit does.
#pragma once

#include "kladde/write/fresh_pages.hpp"

namespace varve::kladde {

// As StoreCore::commit() of `body` and a write of each allocation. These ascend, have ids from
// Store::fresh_id(), and are not named in `body`. Few of them take the ordinary way.
Result<void> commit_in_bulk(StoreCore& store, TransactionBody& body,
                            LargeVector<FreshAllocation> allocations);

}  // namespace varve::kladde
