// SPDX-License-Identifier: MIT OR Apache-2.0
// The backups that a repair may use. Those of another store are never among them.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "store/backup/store_backups.hpp"
#include "varve/consequence.hpp"
#include "varve/store.hpp"

namespace varve::store {

struct RepairBackups {
  std::vector<StoreBackup> all;  // the newest first
  // They were made from another path, and nothing shows whether from this store. Only bytes that
  // the store itself proves may then be taken.
  bool is_doubtful = false;
  std::vector<Consequence> passed_over = {};  // one for each that is no store any more
};

// Fails if `directory` cannot be read, or has no backup that may be of this store.
Result<RepairBackups> backups_for_repair(const Format& format, io::FileSystem& files,
                                         const std::string& store, const std::string& directory,
                                         const OpenOptions& options);

// Neither is ever repaired in place.
bool is_backup_or_its_store(io::FileSystem& files, const std::string& path);

inline constexpr const char* k_foreign_backups_reason = "backups";
std::unexpected<Error> refuse_foreign_backups(const std::string& store,
                                              const std::string& directory);

// The newest backup that pruning keeps for a loss which the later ones no longer show, or null.
const StoreBackup* held_backup(const Format& format, io::FileSystem& files,
                               const std::string& store, std::span<const StoreBackup> backups);

// Compares a store that verifies with the newest backup that can be compared. Returns that backup
// if the store has lost records of it, and otherwise null. Adds a note on each that is damaged, or
// that pruning keeps for an earlier loss, to `passed_over`.
Result<const StoreBackup*> backup_with_lost_records(const Format& format, io::FileSystem& files,
                                                    const std::string& store,
                                                    std::span<const StoreBackup> backups,
                                                    const OpenOptions& options,
                                                    std::vector<Consequence>& passed_over);
std::unexpected<Error> refuse_lost_records(const std::string& store, const StoreBackup& backup);

// Warns of what a store that verifies lacks of its newest good backup, although that may be
// intended: consumers, or records if other files have taken its place.
std::vector<Consequence> warn_of_removals(const Format& format, io::FileSystem& files,
                                          const std::string& store,
                                          std::span<const StoreBackup> backups,
                                          const OpenOptions& options);

// For a store that is too damaged to be detected: the format of the backups that were made from its
// path, or null.
const Format* format_of_backups(std::span<const Format* const> formats, io::FileSystem& files,
                                const std::string& store, const std::string& directory);

// The backup that has the same records as a store which was replaced since the newest one, as by a
// deliberate restore. Null if there is none.
const StoreBackup* restored_backup(const Format& format, io::FileSystem& files,
                                   const std::string& store, std::span<const StoreBackup> backups,
                                   const OpenOptions& options);

}  // namespace varve::store
