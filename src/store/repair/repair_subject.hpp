// SPDX-License-Identifier: MIT OR Apache-2.0
// The store under repair, with its lock and its backups. Every step of repair.hpp shares it.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/replace/salvage_in_place.hpp"
#include "store/backup/restore.hpp"
#include "store/backup/store_backups.hpp"
#include "varve/repair.hpp"

namespace varve::store {

struct RepairSubject {
  std::span<const Format* const> formats;
  const Format& format;
  io::FileSystem& files;
  const RepairRequest& request;
  OpenOptions open;
  std::string path = {};                      // does not end in a link
  std::optional<model::HeldStore> held = {};  // unset if the store is missing
  std::optional<Error> absence = {};          // set if it is
  std::vector<StoreBackup> backups = {};      // the newest first
  bool are_backups_doubtful = false;          // see RepairBackups

  // Sets `path`, and keeps writers out of the store that the user has named.
  Result<void> hold(const std::string& named);
  // Whether the store is missing, or its directory is empty.
  bool is_gone() const;

  WriteRequest write_request(bool dry_run) const;
  // For the dry run of a salvage that fills from `copies`.
  SalvageRequest salvage_request(std::span<const StoreBackup> copies) const;
  // `salvage` may be null; see RestoreRequest.
  Result<Restored> restore_from(const std::string& backup, const model::SalvageTrial* salvage,
                                bool dry_run);

  // Null if none has verified, or if they may be another store's.
  const StoreBackup* newest_good_backup() const;
  // These two read the store through `view`. A comparison that fails shows no loss.
  bool lacks_records_of(const StoreBackup& backup, io::FileSystem& view) const;
  const StoreBackup* backup_with_more_than_store_on(io::FileSystem& view) const;
};

// Whether an error of a salvage says that the store is broken, and not that the request or the
// machine is at fault. Only then may a backup take its place.
bool shows_broken_store(const Error& error);

}  // namespace varve::store
