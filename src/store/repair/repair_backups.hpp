// SPDX-License-Identifier: MIT OR Apache-2.0
// The backups that a repair may use. Those of another store are never among them.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "store/backup/backup_pins.hpp"
#include "store/backup/restore_latest.hpp"
#include "store/backup/store_backups.hpp"
#include "store/repair/error_watch.hpp"
#include "varve/consequence.hpp"
#include "varve/repair.hpp"
#include "varve/store.hpp"

namespace varve::store {

struct RepairBackups {
  std::vector<StoreBackup> all;  // the newest first
  // They were made from another path, and nothing shows whether from this store. Only bytes that
  // the store itself proves may then be taken.
  bool is_doubtful = false;
  std::vector<Consequence> passed_over = {};  // one for each that is no store any more
};

// The backups that this user or the disk cannot read, by their directories.
using UnreadableBackups = std::map<std::string, Error>;

// Moves the errors that concern only one backup in `directory` from `files` to `unreadable`.
// Returns whether one of `used` is among them.
bool take_unreadable_backups(ErrorWatch& files, const std::string& store,
                             const std::string& directory, std::span<const StoreBackup> used,
                             UnreadableBackups& unreadable);
// For a directory that has no other backup of the store.
std::unexpected<Error> refuse_unreadable_backup(Error error);

// Pins the newest ones. Fails if `directory` cannot be read, or has no backup that may be of this
// store.
Result<RepairBackups> backups_for_repair(const Format& format, io::FileSystem& files,
                                         const std::string& store, const std::string& directory,
                                         const OpenOptions& options,
                                         const UnreadableBackups& unreadable, BackupPins& pins);

// The note on a backup that is passed over for its damage.
Consequence damaged_backup(const StoreBackup& backup);

// Whether the copied store at `copy` has data of a later release. A verified backup of a series has
// a note of that. Any other copy has to be read in full, and is taken to have none without
// `may_read`.
Result<bool> backup_has_newer_data(const Format& format, io::FileSystem& files,
                                   const std::string& copy, const OpenOptions& options,
                                   bool may_read);

// Whether the backup is of a store with the same name as this one.
bool has_name_of_store(io::FileSystem& files, const std::string& store, const StoreBackup& backup);

// The command that repairs `store` as `request` does, without any consent.
std::string command_for(const std::string& store, const RepairRequest& request);
// The one that restores `backup` in its place.
std::string restore_command(const std::string& store, RepairRequest request,
                            const std::string& backup);

// The backup that `--restore` names. For a store that is missing or empty, as on a new machine, a
// directory of backups stands for its newest good one.
Result<LatestBackup> named_backup(std::span<const Format* const> formats, ErrorWatch& files,
                                  const std::string& store, const std::string& named);

// Neither is ever repaired in place.
bool is_backup_or_its_store(io::FileSystem& files, const std::string& path);

inline constexpr const char* k_foreign_backups_reason = "backups";
std::unexpected<Error> refuse_foreign_backups(const std::string& store,
                                              const std::string& directory);

// Compares a store that verifies with the newest backup that can be compared. Returns that backup
// if the store has lost records of it, and otherwise null. Only damage can explain that, since
// the other backups are left out. Adds a note on each that is damaged to `passed_over`.
Result<const StoreBackup*> backup_with_lost_records(const Format& format, io::FileSystem& files,
                                                    const std::string& store,
                                                    std::span<const StoreBackup> backups,
                                                    const OpenOptions& options,
                                                    std::vector<Consequence>& passed_over);

// For a store that is too damaged to be detected: the format of the backups that were made from its
// path, or null.
const Format* format_of_backups(std::span<const Format* const> formats, io::FileSystem& files,
                                const std::string& store, const std::string& directory);

}  // namespace varve::store
