// SPDX-License-Identifier: MIT OR Apache-2.0
// Takes a document's damaged entries, elements and fields from a backup. A flush rewrites old bytes
// together with new ones, so the backup often has them although it lacks the damaged page.
//
//   1. Walk both values, and pair the containers that have the same path and id. Lost type
//      descriptors come from the backup too, if it shares a page with the store.
//   2. A part of the backup's container is a candidate if the store may still have had it: each
//      allocation below it exists with the same size, has no other owner, and differs only in
//      lost bytes; and no intact entry has its key.
//   3. Put a candidate in each damaged place whose surviving bytes it has. An element goes only
//      between the neighbours that it had.
//
// Each part comes back whole and under its own key, so no value is invented. A change to the lost
// bytes since the backup is undone, though, and nothing shows that.
#pragma once

#include <span>
#include <string>

#include "kladde/admin/salvage_source.hpp"
#include "kladde/admin/salvage_value.hpp"

namespace varve::kladde {

// `damage` was found in `own` with Digests::with_parts, and is brought up to date. Uses the first
// of `backups` that is an intact earlier state of the document. Errors are those of reading.
Result<void> take_values_from_backup(io::FileSystem& files, std::span<const std::string> backups,
                                     const SalvageSource& source, const DocumentBytes& own,
                                     ValueDamage& damage);

}  // namespace varve::kladde
