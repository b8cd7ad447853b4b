// SPDX-License-Identifier: MIT OR Apache-2.0
// Tells the records that a store has lost from those that an earlier repair or restore gave up.
// Older backups have both kinds, but a repair must not undo that earlier decision.
#pragma once

#include "store/repair/repair_subject.hpp"
#include "store/repair/repair_ways.hpp"

namespace varve::store {

// Whether a clean archive seems to have lost its end only because a repair or a restore has given
// that end up, which a later backup has accepted.
bool reopens_abandoned_end(const RepairSubject& store, const model::SalvageTrial& trial);

// Whether a clean archive would only get unproven rows that an earlier repair or restore has
// given up. It may still have lost its end since, which the newest backup would then show.
bool offers_abandoned_rows(const RepairSubject& store, const RepairWay& way,
                           const RepairWay& proven);

// Whether the way only takes records from before a replacement that a later backup has accepted.
bool undoes_accepted_replacement(const RepairSubject& store, const RepairWay& way);

// The backup from which the way takes a log's or a queue's end, if a repair or a restore has
// given up that end, and had these backups or a later one has accepted this. Null otherwise.
const StoreBackup* backup_with_abandoned_end(const RepairSubject& store, const RepairWay& way);

// Tells the user how to take them after all.
Consequence abandoned_records_in(const StoreBackup& backup);

}  // namespace varve::store
