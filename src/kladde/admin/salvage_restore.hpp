// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts and names what the restore of a backup would change in a document, compared with its
// salvage. Both values are walked, and their entries and fields are compared by path and content.
#pragma once

#include "kladde/admin/salvage_source.hpp"
#include "kladde/admin/salvage_value.hpp"

namespace varve::kladde {

// See SalvageContext::compared_backup. `salvaged` was found in `own`, with digests. Adds nothing to
// `report` unless the file at `backup` is an intact document. The names go into the detail's
// "undone_by_restore".
void compare_with_restore(io::FileSystem& files, const std::string& backup,
                          const SalvageSource& source, const DocumentBytes& own,
                          const ValueDamage& salvaged, SalvageReport& report);

}  // namespace varve::kladde
