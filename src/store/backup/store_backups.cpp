// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/store_backups.hpp"

#include <cerrno>
#include <cstddef>
#include <optional>
#include <utility>

#include "engine/backup/backup_name.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "engine/fill/fill_copies.hpp"
#include "engine/other_reading.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "store/backup/compare_copies.hpp"

namespace varve::store {

namespace {

// Adds what the catalogue above the copy says, if there is one. Returns what has replaced the store
// since.
model::Replacements add_catalogue_facts(const Format& format, io::FileSystem& files,
                                        const std::string& origin, StoreBackup& backup) {
  model::Replacements since;
  std::string directory = backup.path;
  for (int level = 0; level < model::k_max_levels_in_backup; ++level) {
    const io::SplitPath split = io::split_path(directory);
    directory = split.parent;
    const auto catalogue = model::read_catalogue(files, directory);
    if (!catalogue || catalogue->store != split.name) {
      continue;
    }
    backup.created_us = catalogue->created_us;
    backup.is_of_this_path =
        !catalogue->origin.empty() && (origin + '/').starts_with(catalogue->origin + '/');
    const auto then = model::read_recorded_marks(files, directory);
    if (then && !catalogue->origin.empty()) {
      if (const auto now =
              model::read_marks(format.descriptor().entries, files, catalogue->origin)) {
        since = model::replacements_between(*then, *now);
      }
      backup.replaced_since = since.may_have_lost_records();
    }
    break;
  }
  return since;
}

// A backup that has lost its catalogue is of no use, which is no error.
Result<void> require_readable_catalogue(io::FileSystem& files, const std::string& backup) {
  const auto file =
      files.open_file(io::join(backup, model::k_backup_catalogue_name), io::OpenMode::read);
  if (!file) {
    const int number = file.error().system_errno;
    return number == ENOENT || number == ENOTDIR ? Result<void>() : std::unexpected(file.error());
  }
  std::byte first{};
  VARVE_TRY((*file)->read_at({&first, 1}, 0));
  return {};
}

// A search passes over what it may not read, and would then miss the best backup.
Result<void> require_readable_backups(io::FileSystem& files, const std::string& place,
                                      const std::string& stem) {
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(place));
  if (identity.type != io::FileType::directory) {
    return {};
  }
  VARVE_TRY(require_readable_catalogue(files, place));
  VARVE_ASSIGN(const auto directory, files.open_directory(place));
  VARVE_ASSIGN(const auto entries, directory->list());
  for (const io::DirectoryEntry& entry : entries) {
    if (const auto name = model::parse_backup_name(entry.name); name && name->stem == stem) {
      VARVE_TRY(require_readable_catalogue(files, io::join(place, entry.name)));
    }
  }
  return {};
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

// The options that read both stores with the key that only one of them has, if that is so.
std::optional<OpenOptions> with_lone_key(const Format& format, io::FileSystem& files,
                                         const std::string& one, const std::string& other,
                                         OpenOptions options) {
  const model::OutsideKey& key = format.descriptor().outside_key;
  if (key.file.empty() || options.options.contains(std::string(key.option))) {
    return std::nullopt;
  }
  const bool is_in_one = files.identity_of(io::join(one, key.file)).has_value();
  if (is_in_one == files.identity_of(io::join(other, key.file)).has_value()) {
    return std::nullopt;
  }
  options.options.emplace(key.option, io::join(is_in_one ? one : other, key.file));
  return options;
}

// The salvage of a document counts its epochs from the start again, even if it has lost nothing.
bool has_new_history(const Format& format, io::FileSystem& files, const std::string& store,
                     const StoreBackup& backup) {
  const model::EntryRules entries = format.descriptor().entries;
  if (!entries.empty()) {
    return false;
  }
  const auto then = model::read_recorded_marks(files, io::split_path(backup.path).parent);
  const auto now = model::read_marks(entries, files, model::absolute_origin(files, store));
  if (!now) {
    return false;
  }
  const model::Replacements since =
      model::replacements_between(then.value_or(model::ReplacementMarks()), *now);
  return since.repaired || since.repaired_losslessly;
}

}  // namespace

Result<std::vector<StoreBackup>> backups_of(const Format& format, io::FileSystem& files,
                                            const std::string& store, const std::string& place) {
  const std::string origin = model::absolute_origin(files, store);
  VARVE_TRY(require_readable_backups(files, place, model::copy_name(origin)));
  VARVE_ASSIGN(const auto copies, model::find_copies(format, files, store, place));
  std::vector<StoreBackup> backups;
  for (const model::FillCopy& copy : copies) {
    backups.push_back({copy.store, !copy.is_unverified});
    add_catalogue_facts(format, files, origin, backups.back());
  }
  return backups;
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
  // A lossless salvage only seems to part them. After a restore or a loss, they have parted.
  if (found == model::Kinship::parted) {
    StoreBackup listed = backup;  // the caller may know only its path
    const model::Replacements since =
        add_catalogue_facts(format, files, model::absolute_origin(files, store), listed);
    // The catalogue of a copy from another path leads to another store's marks.
    const bool is_salvaged = listed.is_of_this_path ? since.repaired_losslessly
                                                    : has_new_history(format, files, store, backup);
    if (is_salvaged && !listed.replaced_since) {
      return model::Kinship::unknown;
    }
  }
  return !found && model::is_caused_by_damage(found.error()) ? model::Kinship::unknown : found;
}

Result<bool> has_lost_records(const Format& format, io::FileSystem& files, const std::string& store,
                              const StoreBackup& backup, const OpenOptions& options) {
  const bool replaced = backup.replaced_since || has_new_history(format, files, store, backup);
  VARVE_ASSIGN(const model::Succession found,
               compare_copies(format, files, backup.path, store, options, {.replaced = replaced}));
  if (found != model::Succession::lost || replaced) {
    return found == model::Succession::lost;
  }
  // A repair may have started a new history without losing anything, even since `backup` was
  // listed. Allowing for that can read every record, so it comes second.
  StoreBackup again = backup;
  const model::Replacements since = add_catalogue_facts(format, files, store, again);
  if (!since.repaired_losslessly && !since.may_have_lost_records()) {
    return true;
  }
  VARVE_ASSIGN(const model::Succession after_repair,
               compare_copies(format, files, backup.path, store, options, {.replaced = true}));
  return after_repair == model::Succession::lost;
}

}  // namespace varve::store
