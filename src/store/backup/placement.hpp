// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether Varve has put a store's files in their place, or something else has. The records cannot
// show that, since a restored backup is the same as one that was copied back by mistake.
//
// A kept original shows a restore or a repair, but the operator may delete it, and a missing store
// leaves none. So both also note the new store's marks (engine/backup/replacement_marks.hpp) next
// to it, in `.STORE.varve-placed.varve-history`.
#pragma once

#include <string>

#include "store/backup/store_backups.hpp"
#include "varve/store.hpp"

namespace varve::store {

// That a repair has weighed the backups in a directory. It may have cut off the very records that
// showed one of them to be of another history, so the store's contents cannot repeat that verdict.
struct BackupReview {
  std::string directory;
  OpenOptions options;
};

// Notes that the files now at `store` are intended. A failure is ignored: without the note, a
// repair at worst asks whether they are.
void note_placement(const Format& format, io::FileSystem& files, const std::string& store,
                    const BackupReview* review = nullptr);

// Whether the note has this review, and the log still ends where that repair left it.
bool is_review_noted(const Format& format, io::FileSystem& files, const std::string& store,
                     const BackupReview& review);

// Whether the note is of the files that are now at `store`.
bool is_placement_noted(const Format& format, io::FileSystem& files, const std::string& store);

// Whether other files have taken the store's place since the backup, and no restore or repair is
// known to have put them there. False where creation times are unknown.
bool is_replaced_from_outside(const Format& format, io::FileSystem& files, const std::string& store,
                              const StoreBackup& backup);

}  // namespace varve::store
