// SPDX-License-Identifier: MIT OR Apache-2.0
// Regular backups of a store in one directory (`backup --into`).
//
// 1. Find this store's backups there: STORE-NUMBER-TIME, made from the same path. The number orders
//    them, whatever the clock did.
// 2. Make the next as NAME.unverified, sharing the files of the last that are still intact.
// 3. Verify it, and rename it to NAME. If it is damaged, stop.
// 4. Compare the earlier ones with their successors (compare_copies.hpp), and make a plan
//    (prune_plan.hpp). Put a note into each that may be the last copy of a lost record.
// 5. Remove those that the plan allows. Each first moves into a staging directory, so that no crash
//    leaves half a backup under its name.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "store/backup/store_backups.hpp"
#include "varve/store.hpp"

namespace varve::store {

// The note of step 4. Later backups may no longer show the loss, so it has to be remembered.
inline constexpr std::string_view k_hold_name = "varve-keep";

struct SeriesEntry {
  std::string name;
  bool verified = false;
  bool held = false;
  std::string stem = {};  // the store's name
  std::uint64_t number = 0;
  std::string format = {};  // both empty if the catalogue cannot be read
  std::string origin = {};
  SeenFiles seen = {};
};

// The backups of all stores in `directory`, with the highest number first.
Result<std::vector<SeriesEntry>> list_series(io::FileSystem& files, const std::string& directory);

// Whether a backup with this result of `verify` counts as verified. A torn end is what a crash
// leaves of a store, and no fault of its backup, unless durable records are known to be missing.
bool is_good_backup(Verdict verdict, const FindingList& findings);

struct BackupSeries {
  std::string directory;                   // created if its parent exists
  std::optional<std::uint64_t> keep_last;  // at least 1; unset: all
};

// Errors: those of Format::backup(), and ErrorCode::damaged or unsupported if the new backup does
// not verify. It is then kept, and nothing is removed.
Result<WriteReport> backup_into(const Format& format, io::FileSystem& files,
                                const std::string& path, const BackupSeries& series,
                                const WriteRequest& request);

}  // namespace varve::store
