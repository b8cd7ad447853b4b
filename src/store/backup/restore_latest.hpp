// SPDX-License-Identifier: MIT OR Apache-2.0
// Chooses the backup for `restore --latest`, and for `repair --restore` with a whole directory.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "store/backup/backup_series.hpp"
#include "store/backup/restore.hpp"

namespace varve::store {

struct LatestBackup {
  std::string place;
  std::vector<std::string> warnings;  // about newer ones that were passed over, and other stores
  std::vector<SeriesEntry> older;     // of the same store, the newest first
};

// The backup that restore_latest() takes. Reads all of it, and changes nothing.
Result<LatestBackup> find_latest_backup(std::span<const Format* const> formats,
                                        io::FileSystem& files, const RestoreRequest& request);

}  // namespace varve::store
