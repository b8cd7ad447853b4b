// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/restore_latest.hpp"

#include <algorithm>
#include <set>

#include "base/format.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/fill/overlay.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "store/backup/restore_places.hpp"
#include "store/backup/spared_parts.hpp"

namespace varve::store {

namespace {

// The backups of the store that belongs at the target, and those of its name that cannot be read.
Result<std::vector<SeriesEntry>> series_for(io::FileSystem& files, const RestoreRequest& request) {
  VARVE_ASSIGN(auto entries, list_series(files, request.backup));
  const std::string origin = model::absolute_origin(files, request.target);
  const auto narrow = [&](const auto& fits) {
    if (std::ranges::any_of(entries, fits)) {
      std::erase_if(entries, [&](const SeriesEntry& entry) { return !fits(entry); });
    }
  };
  narrow([&](const SeriesEntry& entry) { return entry.stem == model::copy_name(origin); });
  // After a move, the only good backups may be those of the former path, which must be named.
  if (std::ranges::any_of(entries, [&](const SeriesEntry& entry) {
        return entry.verified && entry.origin == origin;
      })) {
    narrow(
        [&](const SeriesEntry& entry) { return entry.origin.empty() || entry.origin == origin; });
  }
  std::set<std::string> origins;
  for (const SeriesEntry& entry : entries) {
    origins.insert(entry.origin);
  }
  origins.erase("");
  if (origins.size() > 1) {
    return fail(ErrorCode::invalid_argument, "usage",
                base::format("this directory has backups of {}; {}name one of the backups instead",
                             base::join(origins, " and "),
                             origins.contains(origin) ? "none of the target's own has verified, so "
                                                      : "restore to one of these paths, or "),
                request.backup);
  }
  if (entries.empty()) {
    return fail(ErrorCode::not_a_store, "catalogue-missing",
                "there is no backup here that `varve backup --into` has named; to restore a "
                "single backup, leave out --latest",
                request.backup);
  }
  return entries;
}

// A backup that this user may not read is an error, because it says nothing against the backup.
Result<bool> matches_catalogue(std::span<const Format* const> formats, io::FileSystem& files,
                               const std::string& place) {
  const auto source = find_restore_source(formats, files, place);
  if (!source && source.error().code == ErrorCode::not_a_store) {
    return false;
  }
  VARVE_TRY(source);
  const auto faults =
      model::check_catalogue(files, source->store, source->catalogue, false, nullptr);
  if (!faults && !model::is_unreadable(faults.error())) {
    return std::unexpected(faults.error());
  }
  return faults && faults->empty();
}

}  // namespace

Result<LatestBackup> find_latest_backup(std::span<const Format* const> formats,
                                        io::FileSystem& files, const RestoreRequest& request) {
  const std::string& directory = request.backup;
  VARVE_ASSIGN(const auto entries, series_for(files, request));
  std::vector<std::string> warnings;
  for (auto entry = entries.begin(); entry != entries.end(); ++entry) {
    const std::string place = io::join(directory, entry->name);
    VARVE_ASSIGN(const bool good,
                 entry->verified ? matches_catalogue(formats, files, place) : false);
    if (!good) {
      warnings.push_back(entry->name + " was passed over, because it " +
                         (entry->verified ? "no longer matches its catalogue" : "did not verify"));
      continue;
    }
    const auto rival = std::ranges::find_if(entries, [&entry](const SeriesEntry& other) {
      return other.verified && other.seen.coexisted_with(entry->seen);
    });
    if (rival != entries.end()) {
      warnings.push_back(two_stores_warning(rival->name));
    }
    VARVE_ASSIGN(const RestoreSource source, find_restore_source(formats, files, place));
    std::vector<std::string> older;
    for (auto one = std::next(entry); one != entries.end(); ++one) {
      older.push_back(io::join(io::join(directory, one->name), source.catalogue.store));
    }
    if (std::string warning = warning_of_older_key(*source.format, files, source.store, older);
        !warning.empty()) {
      warnings.push_back(std::move(warning));
    }
    return LatestBackup{place, std::move(warnings), {std::next(entry), entries.end()}};
  }
  return fail(ErrorCode::damaged, "backup-unverified",
              base::format("no backup here is good, so nothing was restored: {}; `varve salvage "
                           "BACKUP -o STORE` saves the intact records of a damaged one",
                           base::join(warnings, "; ")),
              directory);
}

Result<Restored> restore_latest(std::span<const Format* const> formats, io::FileSystem& files,
                                RestoreRequest request) {
  VARVE_ASSIGN(LatestBackup latest, find_latest_backup(formats, files, request));
  request.backup = latest.place;
  VARVE_ASSIGN(Restored restored, restore(formats, files, request));
  std::vector<std::string>& warnings = latest.warnings;
  for (const SeriesEntry& older : latest.older) {
    if (older.held) {
      warnings.push_back("the older " + older.name + " may have records that this backup lacks");
    }
  }
  if (const Json* const said = restored.report.detail.find("warning")) {
    warnings.push_back(*said->as_text());
  }
  model::remove_member(restored.report.detail, "warning");
  restored.report.detail.set("backup", request.backup);
  if (!warnings.empty()) {
    restored.report.detail.set("warning", base::join(warnings, "; "));
  }
  return restored;
}

}  // namespace varve::store
