// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/store_backups.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/fill/fill_copies.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "store/backup/compare_copies.hpp"

namespace varve::store {

namespace {

// By the catalogue above the copy, if there is one. `history` is that of the store at `origin`.
StoreBackup describe_copy(io::FileSystem& files, const std::string& origin,
                          const model::StoreHistory& history, const model::FillCopy& copy) {
  StoreBackup backup{copy.store, !copy.is_unverified};
  backup.changes.has_lossless_salvage = !history.events.empty();  // for all that a copy can show
  std::string directory = copy.store;
  std::string tenant;
  for (int level = 0; level < model::k_max_levels_in_backup; ++level) {
    const io::SplitPath split = io::split_path(directory);
    directory = split.parent;
    const auto catalogue = model::read_catalogue(files, directory);
    if (!catalogue || catalogue->store != split.name) {
      tenant = tenant.empty() ? split.name : io::join(split.name, tenant);
      continue;
    }
    backup.place = directory;
    backup.created_us = catalogue->created_us;
    backup.is_of_this_path =
        !catalogue->origin.empty() && (origin + '/').starts_with(catalogue->origin + '/');
    model::StoreHistory then = catalogue->history.part(tenant);
    if (tenant.empty()) {
      backup.origin = catalogue->origin;
    }
    backup.seen = {then.birth, catalogue->seen_us};
    model::StoreHistory now = history;
    if (!backup.is_of_this_path) {  // a store that was copied to its path has other files anyway
      then.birth = now.birth = 0;
    }
    backup.id = then.backup;
    backup.changes = model::changes_between(then, now);
    break;
  }
  return backup;
}

// For a format whose records have no numbers. Damage can make one of the two look older, but it
// cannot make each lack records of the other.
Result<model::Kinship> kinship_by_format(const Format& format, io::FileSystem& files,
                                         const std::string& store, const std::string& copy,
                                         const OpenOptions& options) {
  using enum model::Succession;
  VARVE_ASSIGN(const auto forwards, compare_copies(format, files, copy, store, options, {}));
  if (forwards != lost) {
    return forwards == contained ? model::Kinship::continued : model::Kinship::unknown;
  }
  VARVE_ASSIGN(const auto backwards, compare_copies(format, files, store, copy, options, {}));
  if (backwards == lost) {
    return model::Kinship::parted;
  }
  return backwards == contained ? model::Kinship::ahead : model::Kinship::unknown;
}

}  // namespace

bool SeenFiles::coexisted_with(const SeenFiles& other) const {
  constexpr std::uint64_t k_min_time_us = 1'000'000'000'000'000;  // 2001; a lower birth is no time
  return birth != other.birth && std::min(birth, other.birth) >= k_min_time_us &&
         birth < other.seen_us && other.birth < seen_us;
}

std::string two_stores_warning(const std::string& other) {
  return "two stores have been backed up from this path, as by two hosts, so check that this "
         "backup is of yours; the other store's newest is " +
         other;
}

Result<std::vector<StoreBackup>> backups_of(const Format& format, io::FileSystem& files,
                                            const std::string& store, const std::string& place) {
  const std::string origin = model::absolute_origin(files, store);
  VARVE_ASSIGN(const auto copies,
               model::find_copies(format, files, store, place, model::Namesakes::moved_or_copied));
  VARVE_ASSIGN(const auto history, model::read_history(format.descriptor().entries, files, origin));
  std::vector<StoreBackup> backups;
  // Only a backup of this path can show that the store was replaced, which then holds for the
  // earlier ones from before a move too.
  bool was_replaced = false;
  for (const model::FillCopy& copy : copies) {
    StoreBackup& backup = backups.emplace_back(describe_copy(files, origin, history, copy));
    if (backup.is_of_this_path) {
      was_replaced = was_replaced || backup.changes.cause == model::Changes::Cause::unrecorded;
    } else if (was_replaced && !backup.changes.may_have_lost_records()) {
      backup.changes.cause = model::Changes::Cause::unrecorded;
      backup.changes.has_unrecorded_change = true;
    }
  }
  return backups;
}

Result<StoreBackup> backup_at(const Format& format, io::FileSystem& files, const std::string& store,
                              const std::string& copy) {
  const std::string origin = model::absolute_origin(files, store);
  VARVE_ASSIGN(const auto history, model::read_history(format.descriptor().entries, files, origin));
  return describe_copy(files, origin, history, {copy});
}

Result<model::Kinship> kinship_of(const Format& format, io::FileSystem& files,
                                  const std::string& store, const StoreBackup& backup,
                                  const OpenOptions& options) {
  const auto copy = format.open(files, backup.path, options);
  const auto own = format.open(files, store, options);
  for (const auto* const view : {&copy, &own}) {
    if (!*view && model::is_inconclusive(view->error())) {
      return std::unexpected(view->error());
    }
  }
  if (!copy || !own) {
    return model::Kinship::unknown;
  }
  if (!model::CursorMaker(format, (*copy)->schema(Face::log)).counts_rows()) {
    VARVE_ASSIGN(const model::Kinship kinship, model::kinship_of(format, **copy, **own, options));
    // A record that only one of the two can decrypt looks like another record.
    const auto keyed = with_lone_key(format, files, store, backup.path, options);
    return kinship == model::Kinship::parted && keyed
               ? kinship_of(format, files, store, backup, *keyed).value_or(kinship)
               : kinship;
  }
  const auto found = kinship_by_format(format, files, store, backup.path, options);
  // A salvage counts the epochs from the start again, so even a lossless one seems to part them.
  if (found == model::Kinship::parted && backup.changes.has_lossless_salvage &&
      !backup.changes.may_have_lost_records()) {
    return model::Kinship::unknown;
  }
  return !found && model::is_caused_by_damage(found.error()) ? model::Kinship::unknown : found;
}

Result<bool> has_lost_records(const Format& format, io::FileSystem& files, const std::string& store,
                              const StoreBackup& backup, const OpenOptions& options) {
  VARVE_ASSIGN(const model::Succession found,
               compare_copies(format, files, backup.path, store, options, {}));
  if (found != model::Succession::lost || !backup.changes.has_lossless_salvage) {
    return found == model::Succession::lost;
  }
  // That salvage's new numbers can look like a loss. Allowing for them can read every record.
  VARVE_ASSIGN(const model::Succession after_repair,
               compare_copies(format, files, backup.path, store, options, {.replaced = true}));
  return after_repair == model::Succession::lost;
}

}  // namespace varve::store
