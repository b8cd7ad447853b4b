// SPDX-License-Identifier: MIT OR Apache-2.0
// Which earlier copies of segments a backup may keep although a compaction has rewritten them since
// (`backup --reuse-compacted`). No note, time or checksum is taken as evidence:
//
// 1. The copy must have the segment's bounds and more rows, and no gap may follow its start.
// 2. Both are decoded. Each row of the segment must be in the copy, unchanged.
// 3. Each further row of the copy must be superseded by a sealed row of the archive.
// 4. No later sealed segment may be damaged.
//
// So the backup has the archive's live records, whichever of these copies it keeps. Gaps and damage
// count because a salvage would not fill the archive from such a copy (fill.cpp).
#pragma once

#include "engine/backup/earlier_backup.hpp"
#include "jss/read/archive.hpp"

namespace varve::jss {

// Reads the sealed segments from the first such copy on. Memory grows with the rows of step 3, and
// copies are passed over once `max_memory_bytes` is reached. Fails only if the archive has changed.
Result<model::Reusable> find_reusable_copies(Archive& archive, const model::EarlierBackup& earlier,
                                             const WriteRequest& request);

}  // namespace varve::jss
