// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair_backups.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/shell_word.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/fill/fill_copies.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/fill/survey.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "model/effect.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_verdict.hpp"

namespace varve::store {

namespace {

// Whether the backup is of a store of this name that is no longer where it was.
bool is_of_moved_store(io::FileSystem& files, const std::string& store, const StoreBackup& backup) {
  if (!backup.origin || !has_name_of_store(files, store, backup)) {
    return false;
  }
  return backup.origin->empty() ||  // an earlier release made it
         model::has_left(files, *backup.origin, model::absolute_origin(files, store));
}

// Whether the backup is of the store's own files, which have since been renamed.
bool is_of_own_files(io::FileSystem& files, const std::string& store, const StoreBackup& backup) {
  const std::string origin = model::absolute_origin(files, store);
  const std::uint64_t birth = backup.seen.birth;
  return birth != 0 && model::birth_at(files, origin) == birth &&
         (model::has_left(files, *backup.origin, origin) ||
          model::birth_at(files, *backup.origin) != birth);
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

// The store at a backup's `origin` may be gone, another user's, or no single file. Any other error
// of the system leaves open whose the backup is.
bool has_failed_to_read(const Error& error, const std::string& origin) {
  const int cause = error.system_errno;
  return model::stops_the_fill(error) && cause != EISDIR && cause != ENOTDIR &&
         !(cause == EACCES && error.path.starts_with(origin));
}

// Whether the store is a copy of the one that was backed up, as from a failing disk.
Result<bool> is_copy_of_origin(const Format& format, io::FileSystem& files,
                               const std::string& store, const StoreBackup& backup,
                               const OpenOptions& options) {
  if (!backup.origin || backup.origin->empty()) {
    return false;
  }
  const auto kinship = kinship_of(format, files, store, {*backup.origin}, options);
  if (kinship == model::Kinship::continued || kinship == model::Kinship::ahead) {
    return true;
  }
  if (!kinship && has_failed_to_read(kinship.error(), *backup.origin)) {
    return std::unexpected(kinship.error());
  }
  for (const std::string& other : {*backup.origin, backup.path}) {
    const auto shares = share_most_pages(files, store, other);
    if (shares ? *shares : has_failed_to_read(shares.error(), *backup.origin)) {
      return shares;
    }
  }
  return false;
}

// Whether backups from two paths may not both be of one store that was moved or copied in between.
bool are_of_two_stores(const Format& format, io::FileSystem& files, const StoreBackup& one,
                       const StoreBackup& other, const OpenOptions& options) {
  if (one.seen.coexisted_with(other.seen)) {
    return true;
  }
  const auto [older, newer] =
      one.created_us < other.created_us ? std::pair(&one, &other) : std::pair(&other, &one);
  const auto kinship = kinship_of(format, files, newer->path, *older, options);
  return !kinship || model::is_refuted(*kinship);
}

// The newest verified backup of each path that the store may have had.
using FormerPaths = std::vector<const StoreBackup*>;

bool are_of_several_stores(const Format& format, io::FileSystem& files, const FormerPaths& paths,
                           const OpenOptions& options) {
  for (std::size_t one = 0; one < paths.size(); ++one) {
    for (std::size_t other = 0; other < one; ++other) {
      if (are_of_two_stores(format, files, *paths[one], *paths[other], options)) {
        return true;
      }
    }
  }
  return false;
}

// Several stores of one name may have been moved or copied together, or share the directory of
// backups. Drops the backups of those that are not this one, and returns whether several are left.
Result<bool> drop_other_namesakes(const Format& format, io::FileSystem& files,
                                  const std::string& store, const OpenOptions& options,
                                  std::vector<StoreBackup>& backups) {
  std::map<std::string, const StoreBackup*> newest;
  for (const StoreBackup& backup : backups) {
    if (!backup.is_of_this_path && backup.origin && backup.verified) {
      newest.emplace(*backup.origin, &backup);
    }
  }
  if (newest.size() < 2) {
    return false;
  }
  FormerPaths left;
  for (const auto& [origin, backup] : newest) {
    const auto kinship = kinship_of(format, files, store, *backup, options);
    if (!kinship || !model::is_refuted(*kinship)) {  // a missing store refutes none
      left.push_back(backup);
    }
  }
  const auto is_own = [&](const StoreBackup* one) { return is_of_own_files(files, store, *one); };
  const auto has_moved = [&](const StoreBackup* one) {
    return is_own(one) || is_of_moved_store(files, store, *one);
  };
  if (std::ranges::any_of(left, has_moved)) {
    for (const StoreBackup* const one : std::exchange(left, {})) {
      bool is_related = has_moved(one);
      if (!is_related) {
        VARVE_ASSIGN(is_related, is_copy_of_origin(format, files, store, *one, options));
      }
      if (is_related) {
        left.push_back(one);
      }
    }
  }
  bool are_several = are_of_several_stores(format, files, left, options);
  if (are_several && std::ranges::any_of(left, is_own)) {
    std::erase_if(left, std::not_fn(is_own));
    are_several = are_of_several_stores(format, files, left, options);
  }
  std::set<std::string> dropped;
  for (const auto& [origin, backup] : newest) {
    if (std::ranges::count(left, backup) == 0) {
      dropped.insert(origin);
    }
  }
  std::erase_if(backups, [&dropped](const StoreBackup& one) {
    return one.origin && dropped.contains(*one.origin);
  });
  return are_several;
}

// Lists the backups again if pruning has removed one before it was pinned.
Result<std::vector<StoreBackup>> pinned_backups_of(const Format& format, io::FileSystem& files,
                                                   const std::string& store,
                                                   const std::string& directory, BackupPins& pins) {
  constexpr int k_max_listings = 5;
  constexpr std::size_t k_max_pinned = 100;  // each takes an open file
  for (int listing = 1;; ++listing) {
    VARVE_ASSIGN(auto backups, backups_of(format, files, store, directory));
    if (std::ranges::all_of(backups | std::views::take(k_max_pinned),
                            [&pins](const StoreBackup& one) { return pins.pin(one.place); }) ||
        listing == k_max_listings) {
      return backups;
    }
  }
}

}  // namespace

Consequence damaged_backup(const StoreBackup& backup) {
  return model::consequence_of("backup_damaged", Consequence::Bound::exact, 1,
                               backup.path + " is passed over, because it is damaged");
}

bool is_backup_or_its_store(io::FileSystem& files, const std::string& path) {
  const io::SplitPath place = io::split_path(io::resolve_last_component(files, path));
  const auto around = store_in_backup(files, place.parent);
  return store_in_backup(files, path) || (around && io::split_path(*around).name == place.name);
}

Result<LatestBackup> named_backup(std::span<const Format* const> formats, ErrorWatch& files,
                                  const std::string& store, const std::string& named) {
  // The backups that are not taken may be unreadable without harm.
  io::FileSystem& unwatched = files.inner();
  const auto root = unwatched.open_directory(store);
  const bool is_gone =
      root ? model::is_vacant(**root) == true : root.error().system_errno == ENOENT;
  const auto series = list_series(unwatched, named);
  if (!is_gone || !series || series->empty() || is_backup_or_its_store(unwatched, named)) {
    return LatestBackup{named, {}, {}};
  }
  return find_latest_backup(formats, unwatched, {named, store});
}

std::unexpected<Error> refuse_foreign_backups(const std::string& store,
                                              const std::string& directory) {
  return fail(ErrorCode::not_a_store, k_foreign_backups_reason,
              "there is no backup here that is known to be of " + store +
                  ", so nothing was changed; check that the volume is mounted, and name a "
                  "directory of `varve backup --into`; if the store was moved or copied, name one "
                  "backup with --backups BACKUP, or with --restore BACKUP if the store is missing; "
                  "each backup.json has the former path as its `origin`",
              directory);
}

bool take_unreadable_backups(ErrorWatch& files, const std::string& store,
                             const std::string& directory, std::span<const StoreBackup> used,
                             UnreadableBackups& unreadable) {
  const auto home = directory.empty() ? nullptr : files.open_directory(directory).value_or(nullptr);
  const auto entries = home ? home->list() : std::vector<io::DirectoryEntry>();
  if (!entries || is_backup_or_its_store(files, directory)) {
    return false;
  }
  const std::string origin = model::absolute_origin(files, store) + '/';
  bool was_used = false;
  for (const io::DirectoryEntry& entry : *entries) {
    const std::string place = io::join(directory, entry.name);
    const std::optional<Error> obstacle = files.take_obstacle_in(place);
    if (!obstacle) {
      continue;
    }
    const bool is_used = std::ranges::any_of(
        used, [&place](const StoreBackup& one) { return one.path.starts_with(place + '/'); });
    // Other users may keep the backups of their own stores here.
    const auto name = model::parse_backup_name(entry.name);
    if (is_used || obstacle->system_errno == EIO || entry.name == model::k_backup_catalogue_name ||
        (name && origin.contains('/' + name->stem + '/'))) {
      was_used = (unreadable.emplace(place, *obstacle).second && is_used) || was_used;
    }
  }
  return was_used;
}

std::unexpected<Error> refuse_unreadable_backup(Error error) {
  if (error.system_errno == EACCES) {
    error.message += "; repair as root or as the user who made the backups";
  }
  return std::unexpected(std::move(error));
}

Result<bool> backup_has_newer_data(const Format& format, io::FileSystem& files,
                                   const std::string& copy, const OpenOptions& options,
                                   bool may_read) {
  const std::string place = io::split_path(copy).parent;
  const auto note = files.identity_of(io::join(place, k_newer_name));
  if (note || note.error().system_errno != ENOENT) {
    VARVE_TRY(note);
    return true;
  }
  const auto name = model::parse_backup_name(io::split_path(place).name);
  return (name && name->verified) || !may_read ? false
                                               : find_newer_data(format, files, copy, options);
}

bool has_name_of_store(io::FileSystem& files, const std::string& store, const StoreBackup& backup) {
  return io::split_path(backup.path).name == model::copy_name(model::absolute_origin(files, store));
}

std::string command_for(const std::string& store, const RepairRequest& request) {
  std::string command = "varve repair " + base::shell_word(store);
  if (!request.backups.empty()) {
    command += " --backups " + base::shell_word(request.backups);
  }
  if (!request.restore.empty()) {
    command += " --restore " + base::shell_word(request.restore);
  }
  for (const auto& [name, value] : request.options) {
    command += " --" + name + ' ' + base::shell_word(value);
  }
  if (request.max_memory_bytes != RepairRequest().max_memory_bytes) {
    command += base::format(" --max-memory {}", request.max_memory_bytes);
  }
  return command;
}

std::string restore_command(const std::string& store, RepairRequest request,
                            const std::string& backup) {
  request.backups.clear();
  request.restore = backup;
  return command_for(store, request) + " --yes";
}

Result<RepairBackups> backups_for_repair(const Format& format, io::FileSystem& files,
                                         const std::string& store, const std::string& directory,
                                         const OpenOptions& options,
                                         const UnreadableBackups& unreadable, BackupPins& pins) {
  auto found = pinned_backups_of(format, files, store, directory, pins);
  if (!found && found.error().code == ErrorCode::not_a_store) {
    return refuse_foreign_backups(store, directory);
  }
  if (!found) {
    return refuse_unreadable_backup(found.error());
  }
  std::vector<StoreBackup> backups = *std::move(found);
  std::vector<Consequence> passed_over;
  std::erase_if(backups, [&](const StoreBackup& backup) {
    if (std::ranges::any_of(unreadable, [&backup](const auto& one) {
          return backup.path.starts_with(one.first + '/');
        })) {
      return true;
    }
    const bool is_no_store = format.detect(files, backup.path) == Confidence::none;
    if (is_no_store) {
      passed_over.push_back(damaged_backup(backup));
    }
    return is_no_store;
  });
  // Replicas and clones stay in doubt, since their first records are equal.
  VARVE_ASSIGN(const bool are_several,
               drop_other_namesakes(format, files, store, options, backups));
  if (are_several) {
    return RepairBackups{std::move(backups), true, std::move(passed_over)};
  }
  std::vector<StoreBackup> own;
  std::vector<StoreBackup> others;
  std::ranges::partition_copy(backups, std::back_inserter(own), std::back_inserter(others),
                              &StoreBackup::is_of_this_path);
  if (std::ranges::any_of(own, &StoreBackup::verified)) {
    return RepairBackups{std::move(backups), false, std::move(passed_over)};
  }
  // The store may have been moved or copied, which only its contents can show.
  const std::string id = others.empty() ? "" : store_id_of(format, files, store);
  bool is_refuted = false;
  for (const StoreBackup& backup : others) {
    const auto compared = kinship_of(format, files, store, backup, options);
    if (own.empty()) {  // otherwise the store may be missing
      VARVE_TRY(compared);
    }
    const model::Kinship kinship = compared.value_or(model::Kinship::unknown);
    if (kinship == model::Kinship::continued || kinship == model::Kinship::ahead ||
        (!id.empty() && id == store_id_of(format, files, backup.path))) {
      return RepairBackups{std::move(backups), false, std::move(passed_over)};
    }
    is_refuted = is_refuted || model::is_refuted(kinship);
  }
  if (is_refuted || others.empty()) {
    if (own.empty()) {
      return refuse_foreign_backups(store, directory);
    }
    return RepairBackups{std::move(own), false, std::move(passed_over)};
  }
  // To name one backup is to say that it is of this store.
  bool is_related =
      is_backup_or_its_store(files, directory) || is_of_moved_store(files, store, others.front());
  if (!is_related) {
    VARVE_ASSIGN(is_related, is_copy_of_origin(format, files, store, others.front(), options));
  }
  return RepairBackups{std::move(backups), !is_related, std::move(passed_over)};
}

Result<const StoreBackup*> backup_with_lost_records(const Format& format, io::FileSystem& files,
                                                    const std::string& store,
                                                    std::span<const StoreBackup> backups,
                                                    const OpenOptions& options,
                                                    std::vector<Consequence>& passed_over) {
  for (const StoreBackup& backup : backups) {
    // One that has not verified has the damage that the store had then.
    if (!backup.verified || backup.changes.may_have_lost_records()) {
      continue;
    }
    auto has_lost = has_lost_records(format, files, store, backup, options);
    if (has_lost == true && !backup.place.empty() &&
        has_rotted(format, files, backup.place) == true) {
      has_lost = fail(ErrorCode::damaged, "backup-damaged", "the backup has rotted", backup.path);
    }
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

}  // namespace varve::store
