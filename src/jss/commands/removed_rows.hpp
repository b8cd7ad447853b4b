// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether the rows that a later copy of an archive lacks were removed on purpose.
#pragma once

#include "engine/backup/succession.hpp"

namespace varve::jss {

// The descriptor's compare_copies. The answer is `contained` if retention has noted the removal of
// each such row, or if the later copy has the event for which a compaction drops it. It is never
// `lost`, because an operator may delete segments or rows too.
Result<model::Succession> judge_removed_rows(const model::CopyPair& pair);

}  // namespace varve::jss
