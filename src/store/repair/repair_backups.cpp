// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair_backups.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/shell_word.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/intent.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/other_reading.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/placement.hpp"

namespace varve::store {

namespace {

// Whether the backup is of a store of this name that is no longer where it was.
bool is_of_moved_store(io::FileSystem& files, const std::string& store, const StoreBackup& backup) {
  const auto catalogue = model::read_catalogue(files, io::split_path(backup.path).parent);
  if (!catalogue || catalogue->store != model::copy_name(model::absolute_origin(files, store))) {
    return false;
  }
  if (catalogue->origin.empty()) {  // an earlier release made it
    return true;
  }
  const auto former = files.identity_of(catalogue->origin);
  return !former && former.error().system_errno == ENOENT;
}

// Whether more than half of the pages that are not blank in `one` are the same in `other`.
Result<bool> share_most_pages(io::FileSystem& files, const std::string& one,
                              const std::string& other) {
  constexpr std::size_t k_page_bytes = 4096;
  // Unrelated documents of one type can share the pages that describe it.
  constexpr std::uint64_t k_min_shared_pages = 3;
  model::Overlay tolerant(files);  // of unreadable sectors
  VARVE_ASSIGN(const auto ours, tolerant.open_file(one, io::OpenMode::read));
  VARVE_ASSIGN(const auto theirs, tolerant.open_file(other, io::OpenMode::read));
  std::array<std::byte, k_page_bytes> page{};
  std::array<std::byte, k_page_bytes> counterpart{};
  std::uint64_t used = 0;
  std::uint64_t shared = 0;
  for (std::uint64_t at = 0;; at += k_page_bytes) {
    VARVE_ASSIGN(const std::size_t count, ours->read_at(page, at));
    VARVE_ASSIGN(const std::size_t other_count, theirs->read_at(counterpart, at));
    if (std::min(count, other_count) < k_page_bytes) {
      return shared >= k_min_shared_pages && 2 * shared > used;
    }
    if (page != std::array<std::byte, k_page_bytes>{}) {
      ++used;
      shared += page == counterpart ? 1U : 0U;
    }
  }
}

// Whether the store is a copy of the one that was backed up, as from a failing disk.
bool is_copy_of_origin(const Format& format, io::FileSystem& files, const std::string& store,
                       const StoreBackup& backup, const OpenOptions& options) {
  const auto catalogue = model::read_catalogue(files, io::split_path(backup.path).parent);
  if (!catalogue || catalogue->origin.empty()) {
    return false;
  }
  const model::Kinship kinship = kinship_of(format, files, store, {catalogue->origin}, options)
                                     .value_or(model::Kinship::unknown);
  return kinship == model::Kinship::continued || kinship == model::Kinship::ahead ||
         share_most_pages(files, store, catalogue->origin).value_or(false) ||
         share_most_pages(files, store, backup.path).value_or(false);
}

std::string restore_or_accept(const std::string& store, const StoreBackup& backup) {
  return fmt::format(
      "To accept the store as it is, take its next backup. To go back to the backup, run `varve "
      "restore {} -o {} --replace`",
      base::shell_word(backup.path), base::shell_word(store));
}

// A program that finds no store may create an empty one, which must not pass for the old one.
Result<void> refuse_successor(const Format& format, io::FileSystem& files, const std::string& store,
                              const StoreBackup& backup, std::span<const StoreBackup> all,
                              const OpenOptions& options) {
  const std::string origin = model::absolute_origin(files, store);
  const auto marks = model::read_marks(format.descriptor().entries, files, origin);
  const std::string id = store_id_of(format, files, store);
  const auto is_its_own = [&](const StoreBackup& one) {
    return !id.empty() && id == store_id_of(format, files, one.path);
  };
  // A salvage that renumbers a queue gives it a new id too, and a restore may bring back an old
  // one.
  if (!marks || !marks->last_repair.empty() || model::is_made_by_lossless_repair(files, origin) ||
      is_placement_noted(format, files, store) || std::ranges::any_of(all, is_its_own) ||
      kinship_of(format, files, store, backup, options).value_or(model::Kinship::unknown) !=
          model::Kinship::other_store) {
    return {};
  }
  return fail(ErrorCode::damaged, "repair",
              "the store verifies, but it has taken the place of the one in the backups. " +
                  restore_or_accept(store, backup),
              store);
}

// Only while that repair's original is kept.
bool may_lack_records_since_repair(const Format& format, io::FileSystem& files,
                                   const std::string& store, const StoreBackup& backup,
                                   const OpenOptions& options) {
  if (!backup.replaced_since) {
    return false;
  }
  const auto then = model::read_recorded_marks(files, io::split_path(backup.path).parent);
  const auto now =
      model::read_marks(format.descriptor().entries, files, model::absolute_origin(files, store));
  if (!then || !now || !model::replacements_between(*then, *now).repaired) {
    return false;
  }
  const auto found = compare_copies(format, files, backup.path, store, options, {});
  return found && *found >= model::Succession::renumbered;
}

Consequence damaged_backup(const StoreBackup& backup) {
  return {"backup_damaged", Consequence::Harm::none, Consequence::Bound::exact, 1,
          backup.path + " is passed over, because it is damaged"};
}

}  // namespace

bool is_backup_or_its_store(io::FileSystem& files, const std::string& path) {
  const io::SplitPath place = io::split_path(io::resolve_last_component(files, path));
  const auto around = store_in_backup(files, place.parent);
  return store_in_backup(files, path) || (around && io::split_path(*around).name == place.name);
}

std::unexpected<Error> refuse_foreign_backups(const std::string& store,
                                              const std::string& directory) {
  return fail(ErrorCode::not_a_store, k_foreign_backups_reason,
              "there is no backup here that is known to be of " + store +
                  ", so nothing was changed; check that the volume is mounted, and name a "
                  "directory of `varve backup --into` or one backup",
              directory);
}

Result<RepairBackups> backups_for_repair(const Format& format, io::FileSystem& files,
                                         const std::string& store, const std::string& directory,
                                         const OpenOptions& options) {
  auto found = backups_of(format, files, store, directory);
  if (!found && found.error().code == ErrorCode::not_a_store) {
    return refuse_foreign_backups(store, directory);
  }
  if (!found && found.error().system_errno == EACCES) {
    found.error().message += "; repair as root or as the user who made the backups";
  }
  VARVE_ASSIGN(std::vector<StoreBackup> backups, std::move(found));
  std::vector<Consequence> passed_over;
  std::erase_if(backups, [&](const StoreBackup& backup) {
    const bool is_no_store = format.detect(files, backup.path) == Confidence::none;
    if (is_no_store) {
      passed_over.push_back(damaged_backup(backup));
    }
    return is_no_store;
  });
  if (std::ranges::any_of(backups, &StoreBackup::is_of_this_path)) {
    return RepairBackups{std::move(backups), false, std::move(passed_over)};
  }
  // The store may have been moved or copied, which only its contents can show.
  const std::string id = store_id_of(format, files, store);
  bool is_refuted = false;
  for (const StoreBackup& backup : backups) {
    VARVE_ASSIGN(const model::Kinship kinship, kinship_of(format, files, store, backup, options));
    if (kinship == model::Kinship::continued || kinship == model::Kinship::ahead ||
        (!id.empty() && id == store_id_of(format, files, backup.path))) {
      return RepairBackups{std::move(backups), false, std::move(passed_over)};
    }
    is_refuted = is_refuted || model::is_refuted(kinship);
  }
  if (is_refuted || backups.empty()) {
    return refuse_foreign_backups(store, directory);
  }
  const bool is_doubtful = !is_of_moved_store(files, store, backups.front()) &&
                           !is_copy_of_origin(format, files, store, backups.front(), options);
  return RepairBackups{std::move(backups), is_doubtful, std::move(passed_over)};
}

const StoreBackup* held_backup(const Format& format, io::FileSystem& files,
                               const std::string& store, std::span<const StoreBackup> backups) {
  const auto held = std::ranges::find_if(backups, [&](const StoreBackup& one) {
    return files.identity_of(io::join(io::split_path(one.path).parent, k_hold_name)) &&
           (!one.replaced_since || is_replaced_from_outside(format, files, store, one));
  });
  return held != backups.end() ? &*held : nullptr;
}

Result<const StoreBackup*> backup_with_lost_records(const Format& format, io::FileSystem& files,
                                                    const std::string& store,
                                                    std::span<const StoreBackup> backups,
                                                    const OpenOptions& options,
                                                    std::vector<Consequence>& passed_over) {
  if (const StoreBackup* const kept = held_backup(format, files, store, backups)) {
    passed_over.push_back(
        {"backup_has_more", Consequence::Harm::none, Consequence::Bound::at_least, 0,
         kept->path + " is kept, because it may have records that the store has lost"});
  }
  for (const StoreBackup& backup : backups) {
    if (backup.replaced_since) {  // the operator has seen what that repair or restore gave up
      VARVE_TRY(refuse_successor(format, files, store, backup, backups, options));
      break;
    }
    if (!backup.verified) {  // it has the damage that the store had then
      continue;
    }
    const auto has_lost = has_lost_records(format, files, store, backup, options);
    if (has_lost) {
      return *has_lost ? &backup : nullptr;
    }
    if (model::is_inconclusive(has_lost.error()) && has_lost.error().system_errno != ENOENT) {
      return std::unexpected(has_lost.error());
    }
    passed_over.push_back(damaged_backup(backup));
  }
  return nullptr;
}

std::unexpected<Error> refuse_lost_records(const std::string& store, const StoreBackup& backup) {
  return fail(ErrorCode::damaged, "repair",
              "the store verifies, but has lost records of " + backup.path +
                  ", and no repair can put them back among its newer ones; nothing was changed. "
                  "Keep that backup, and read them from there. " +
                  restore_or_accept(store, backup),
              store);
}

std::vector<Consequence> warn_of_removals(const Format& format, io::FileSystem& files,
                                          const std::string& store,
                                          std::span<const StoreBackup> backups,
                                          const OpenOptions& options) {
  std::vector<Consequence> warnings;
  const auto newest = std::ranges::find(backups, true, &StoreBackup::verified);
  if (newest == backups.end()) {
    return warnings;
  }
  const bool is_replaced = is_replaced_from_outside(format, files, store, *newest);
  if (!is_replaced && may_lack_records_since_repair(format, files, store, *newest, options)) {
    warnings.push_back(
        {"earlier_loss", Consequence::Harm::none, Consequence::Bound::at_least, 0,
         newest->path +
             " may have records that an earlier repair or restore gave up; if that repair had no "
             "backups and nothing was written since, put its original back and repair that"});
  }
  if (is_replaced &&
      compare_copies(format, files, newest->path, store, options, {}) == model::Succession::lost) {
    warnings.push_back(
        {"store_replaced", Consequence::Harm::none, Consequence::Bound::at_least, 0,
         "it was created again, replaced or salvaged after its last backup, and lacks records "
         "of that backup. " +
             restore_or_accept(store, *newest)});
  }
  for (const model::IntentChange& change :
       model::intent_changes(format, files, newest->path, store)) {
    if (change.kind == model::IntentChange::Kind::consumer_returns) {
      warnings.push_back({"follow_up", Consequence::Harm::none, Consequence::Bound::exact, 1,
                          "the log has lost the consumer " + change.name +
                              " since its last backup; unless you removed it, start it before the "
                              "writer drops any records"});
    }
  }
  return warnings;
}

const Format* format_of_backups(std::span<const Format* const> formats, io::FileSystem& files,
                                const std::string& store, const std::string& directory) {
  const auto found = std::ranges::find_if(formats, [&](const Format* format) {
    const auto backups = backups_of(*format, files, store, directory);
    return backups && std::ranges::any_of(*backups, [&](const StoreBackup& one) {
             return one.is_of_this_path || is_of_moved_store(files, store, one);
           });
  });
  return found != formats.end() ? *found : nullptr;
}

const StoreBackup* restored_backup(const Format& format, io::FileSystem& files,
                                   const std::string& store, std::span<const StoreBackup> backups,
                                   const OpenOptions& options) {
  const auto equals_store = [&](const StoreBackup& backup) {
    return !has_lost_records(format, files, store, backup, options).value_or(true) &&
           !has_lost_records(format, files, backup.path, {store}, options).value_or(true);
  };
  if (backups.empty() || !backups.front().replaced_since) {
    return nullptr;
  }
  const auto found = std::ranges::find_if(backups, equals_store);
  return found != backups.end() ? &*found : nullptr;
}

}  // namespace varve::store
