// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair_subject.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/fill/fill.hpp"
#include "engine/replace/inner_swap.hpp"
#include "engine/salvage_context.hpp"
#include "io/access.hpp"
#include "model/table_options.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/repair/repair_backups.hpp"

namespace varve::store {

Result<void> RepairSubject::hold(const std::string& named) {
  if (const auto there = files.identity_of(named); !there && there.error().system_errno == ENOENT) {
    path = io::resolve_last_component(files, named);
    absence = there.error();
    return {};
  }
  VARVE_ASSIGN(model::HeldStore taken,
               model::HeldStore::take(format, files, named, write_request(request.dry_run)));
  path = taken.path();
  held.emplace(std::move(taken));
  return {};
}

bool RepairSubject::is_gone() const {
  const auto root = files.open_directory(path);
  return absence || (root && model::is_vacant(**root).value_or(false));
}

WriteRequest RepairSubject::write_request(bool dry_run) const {
  return {request.environment, request.threads, request.max_memory_bytes, dry_run, request.options};
}

SalvageRequest RepairSubject::salvage_request(std::span<const StoreBackup> copies) const {
  SalvageRequest out{request.environment, request.threads, request.max_memory_bytes, {}, {},
                     request.options};
  model::remember_intact_files(out);
  for (const StoreBackup& copy : copies) {
    std::string& paths = out.options[model::k_fill_from_option];
    paths += (paths.empty() ? "" : std::string(1, model::k_value_separator)) + copy.path;
    model::SalvageContext& context = model::change_context(out);
    (copy.replaced_since ? context.replaced_copies : context.current_copies).insert(copy.path);
  }
  if (request.skip_unreadable) {
    out.options.emplace(model::k_skip_unreadable_option, "1");
  }
  return out;
}

Result<Restored> RepairSubject::restore_from(const std::string& backup,
                                             const model::SalvageTrial* salvage, bool dry_run) {
  // A missing store may have come back since the plan was made, with its volume.
  RestoreRequest restoring{backup, path, held.has_value(), write_request(dry_run)};
  restoring.carries_over = true;
  restoring.guard = held ? &held->guard() : nullptr;
  restoring.salvage = salvage;
  return restore(formats, files, restoring);
}

const StoreBackup* RepairSubject::newest_good_backup() const {
  const auto newest = std::ranges::find(backups, true, &StoreBackup::verified);
  return newest != backups.end() && !are_backups_doubtful ? &*newest : nullptr;
}

bool RepairSubject::lacks_records_of(const StoreBackup& backup, io::FileSystem& view) const {
  return compare_copies(format, view, backup.path, path, open, {}) == model::Succession::lost;
}

const StoreBackup* RepairSubject::backup_with_more_than_store_on(io::FileSystem& view) const {
  std::vector<Consequence> ignored;
  return backup_with_lost_records(format, view, path, backups, open, ignored).value_or(nullptr);
}

bool shows_broken_store(const Error& error) {
  return error.reason != model::k_fill_from_option &&
         (error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
          error.code == ErrorCode::not_a_store || error.system_errno == ENOENT);
}

}  // namespace varve::store
