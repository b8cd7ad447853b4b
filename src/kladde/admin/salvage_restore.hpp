// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts and names what the restore of a backup would change in a document, compared with its
// salvage. Both values are walked, and their entries and fields are compared by path and content.
#pragma once

#include "engine/salvage_context.hpp"
#include "kladde/admin/salvage_source.hpp"
#include "kladde/admin/salvage_value.hpp"

namespace varve::kladde {

// See SalvageContext::compared_backup. `salvaged` was found in `own`, with digests, after
// `journal_records`. Adds nothing to `report` unless that file is an intact document.
// The counts serve to rank the two, and may be too high. It also sets
// SalvageFacts::undone_by_restore.
void compare_with_restore(io::FileSystem& files, const model::SalvageContext& context,
                          const SalvageSource& source, const DocumentBytes& own,
                          std::uint64_t journal_records, const ValueDamage& salvaged,
                          SalvageReport& report);

}  // namespace varve::kladde
