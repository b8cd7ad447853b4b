// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts and names what the restore of a backup would change in a document, compared with its
// salvage. Both values are walked, and their entries and fields are compared by path and content.
#pragma once

#include "kladde/admin/salvage_source.hpp"
#include "kladde/admin/salvage_value.hpp"

namespace varve::kladde {

// See SalvageContext::compared_backup. `salvaged` was found in `own`, with digests, after
// `journal_records`. Adds nothing to `report` unless the file at `backup` is an intact document.
// The counts serve to rank the two, and may be too high. The detail's "undone_by_restore" has only
// the paths that have provably changed, and "is_comparison_complete" says whether those are all.
void compare_with_restore(io::FileSystem& files, const std::string& backup,
                          const SalvageSource& source, const DocumentBytes& own,
                          std::uint64_t journal_records, const ValueDamage& salvaged,
                          SalvageReport& report);

}  // namespace varve::kladde
