// SPDX-License-Identifier: MIT OR Apache-2.0
// The store under repair, with its lock and its backups. Every step of repair.hpp shares it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/replace/salvage_in_place.hpp"
#include "model/descriptor.hpp"
#include "store/backup/backup_pins.hpp"
#include "store/backup/restore.hpp"
#include "store/backup/store_backups.hpp"
#include "store/repair/error_watch.hpp"
#include "varve/repair.hpp"

namespace varve::store {

// Of the error with which a format refuses to salvage a directory of several stores.
inline constexpr std::string_view k_tenants_reason = "tenants";

struct RepairSubject {
  std::span<const Format* const> formats;
  const Format& format;
  ErrorWatch& files;
  const RepairRequest& request;
  OpenOptions open = {request.threads, request.max_memory_bytes, request.options};
  bool follows_restore = false;               // as a further step of the same repair
  std::string name = {};                      // for messages and commands
  std::string path = {};                      // does not end in a link
  bool is_entered = false;                    // it is the working directory
  std::optional<model::HeldStore> held = {};  // unset if the store is missing
  std::optional<Error> absence = {};          // set if it is
  std::vector<StoreBackup> backups = {};      // the newest first
  bool are_backups_doubtful = false;          // see RepairBackups
  BackupPins pins{files.inner()};             // of those, while the plan is made and carried out

  const model::RepairTraits& traits() const { return format.descriptor().repair; }

  // Sets `name` and `path`, and keeps writers out of the store that the user has named.
  Result<void> hold(const std::string& named);
  // Whether the store is missing, or its directory is empty.
  bool is_gone() const;

  WriteRequest write_request(bool dry_run) const;
  // For the dry run of a salvage that fills from `copies`.
  SalvageRequest salvage_request(std::span<const StoreBackup> copies) const;
  RestoreRequest restore_request(const std::string& backup, bool dry_run);

  // Of the store's own history. Null if none has verified, or if they may be another store's.
  const StoreBackup* newest_good_backup() const;
  // The number after the last record of the store at `at`; 0 if damage hides it.
  std::uint64_t end_of_log(const std::string& at) const;
};

// Whether an error of a salvage says that the store is broken, and not that the request or the
// machine is at fault. Only then may a backup take its place.
bool shows_broken_store(const Error& error);

}  // namespace varve::store
