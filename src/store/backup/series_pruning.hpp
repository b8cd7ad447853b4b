// SPDX-License-Identifier: MIT OR Apache-2.0
// Steps 4 and 5 of backup_series.hpp: which earlier backups stay, and the removal of the others.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/backup/catalogue_check.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/prune_plan.hpp"
#include "store/backup/spared_parts.hpp"

namespace varve::store {

// One run of `backup --into`, with what it has found before it copies the store.
struct SeriesRun {
  const Format& format;
  io::FileSystem& files;
  const std::string& path;  // of the store
  BackupSeries series;
  const WriteRequest& request;
  io::Environment& environment;
  std::unique_ptr<io::Directory> home = {};  // of the series
  std::vector<SeriesEntry> earlier = {};     // the store's backups, newest first
  Result<model::StoreHistory> history = {};  // of the store

  std::string place_of(const std::string& name) const;
  OpenOptions open_options() const;
};

struct Pruned {
  std::vector<std::string> removed;   // their paths; in a dry run, what would be removed
  std::vector<std::string> warnings;  // why others are kept
};

// Durably adds one of the notes of backup_series.hpp to the backup in `top`.
Result<void> write_backup_note(io::Directory& top, std::string_view note, std::string_view text);

// After a new backup has verified. `newest` is its path, or the store's in a dry run, and `parts`
// was made for that copy.
Result<Pruned> prune_series(const SeriesRun& run, const std::string& newest, SparedParts& parts);

// After the new backup at `newest` has not verified: applies surplus_unverified().
Result<void> thin_unverified(const SeriesRun& run, const std::string& newest);

// If there is no new backup: the paths of those that the user can delete. Changes nothing.
std::vector<std::string> spare_backups(const SeriesRun& run);

}  // namespace varve::store
