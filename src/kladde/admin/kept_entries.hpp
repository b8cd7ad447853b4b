// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a document in another file continues an earlier copy, as after a move. A few flushes
// erase the pages and the journal that would show it, so the entries have to.
//
//   1. Undo the earlier copy's last changes, ever more of them. If the later copy shows one of them
//      as not made, it may be of an older state.
//   2. It continues the earlier copy if it has all of its entries unchanged.
//   3. Otherwise it must have most of them, and several values that those last changes wrote.
#pragma once

#include "engine/backup/succession.hpp"

namespace varve::kladde {

// False also if either has no types, or is damaged. Walks each value once, and the earlier one a
// few more times. Fails only if a read does.
Result<bool> has_kept_entries(const model::CopyPair& pair);

}  // namespace varve::kladde
