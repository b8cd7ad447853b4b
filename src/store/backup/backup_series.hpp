// SPDX-License-Identifier: MIT OR Apache-2.0
// Regular backups of a store in one directory (`backup --into`).
//
// 1. Find this store's backups there: STORE-NUMBER-TIME, made from the same path. The number orders
//    them, whatever the clock did.
// 2. Make the next in a staging directory, sharing what is still intact of the last.
// 3. Verify it there, and only then give it its name, so that no reader meets an unfinished run. If
//    it is damaged, name it NAME.unverified, thin the unverified ones, and stop.
// 4. Compare the earlier ones with their successors, by their catalogues (continuation.hpp) or else
//    their records (compare_copies.hpp). Make a plan (prune_plan.hpp), and put a note into each
//    that may be the last copy of a lost record.
// 5. Remove those that the plan allows. Each first moves into a staging directory, so that no crash
//    leaves half a backup under its name.
//
// Runs may overlap, and take no lock, so one that hangs delays no other. They have one rule: a copy
// is published only under the number that was next when it began, so that a higher number always
// means newer data. A run whose number was taken starts again, unless a run that started after it
// has meanwhile made the backup that it was asked for. It also starts again if a repair has
// replaced the store during its copy.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "store/backup/store_backups.hpp"
#include "varve/store.hpp"

namespace varve::store {

// The notes of step 4. Later backups may no longer show what they say, so it has to be remembered.
inline constexpr std::string_view k_hold_name = "varve-keep";
inline constexpr std::string_view k_accepted_name = "varve-accepted";  // the loss of a held one
inline constexpr std::string_view k_checked_name = "varve-checked";    // only its age keeps it
// The note of step 3 in a backup that has data of a later release.
inline constexpr std::string_view k_newer_name = "varve-newer";

inline constexpr const char* k_unverified_reason = "backup-unverified";

struct SeriesEntry {
  std::string name;
  bool verified = false;
  bool held = false;
  std::string stem = {};  // the store's name
  std::uint64_t number = 0;
  std::string format = {};  // both empty if the catalogue cannot be read
  std::string origin = {};
  SeenFiles seen = {};
  bool is_accepted = false;
  std::uint64_t created_us = 0;
};

// The backups of all stores in `directory`, with the highest number first. With `after_number`,
// only those with a higher one.
Result<std::vector<SeriesEntry>> list_series(io::FileSystem& files, const std::string& directory,
                                             std::optional<std::uint64_t> after_number = {});

// Whether `older` is kept for a loss that nobody had accepted or made good when the backup at
// `later`, in the same directory, was made.
bool has_unaccepted_loss(io::FileSystem& files, const SeriesEntry& older, const std::string& later);

inline constexpr std::chrono::minutes k_backup_slot{5};

struct BackupSeries {
  std::string directory;                         // created if its parent exists
  std::optional<std::uint64_t> keep_last;        // at least 1; unset: all, or 1 with the next
  std::optional<std::uint64_t> keep_daily = {};  // at least 1; see mark_periods()
  std::optional<std::uint64_t> keep_slots = {};  // the same for slots of k_backup_slot

  bool thins_by_age() const { return keep_daily || keep_slots; }
};

// Errors: those of Format::backup(), and ErrorCode::damaged or unsupported if the new backup does
// not verify. It is then kept, and no verified one is removed.
Result<WriteReport> backup_into(const Format& format, io::FileSystem& files,
                                const std::string& path, const BackupSeries& series,
                                const WriteRequest& request);

}  // namespace varve::store
