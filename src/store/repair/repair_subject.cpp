// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair_subject.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/files/inner_swap.hpp"
#include "engine/fill/fill.hpp"
#include "engine/outside_key.hpp"
#include "engine/salvage_context.hpp"
#include "io/access.hpp"
#include "model/cursor.hpp"
#include "model/table_options.hpp"

namespace varve::store {

Result<void> RepairSubject::hold(const std::string& named) {
  name = named;
  if (const auto there = files.identity_of(named); !there && there.error().system_errno == ENOENT) {
    path = io::resolve_link(files, named);
    absence = there.error();
    return {};
  }
  VARVE_ASSIGN(model::HeldStore taken,
               model::HeldStore::take(format, files, named, write_request(request.dry_run)));
  path = taken.path();
  held.emplace(std::move(taken));
  // A swap moves the working directory along with the original.
  if (const std::string last = io::split_path(named).name; last == "." || last == "..") {
    name = path;
    is_entered = true;
  }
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
    (copy.changes.may_have_lost_records() ? context.replaced_copies : context.current_copies)
        .insert(copy.path);
    if (copy.changes.is_abandoned) {
      context.abandoned_copies.insert(copy.path);
    } else if (copy.is_given_up) {
      context.given_up_copies.insert(copy.path);
    }
  }
  if (!format.descriptor().outside_key.file.empty()) {
    out.options.emplace(model::k_key_is_optional_option, "1");
  }
  if (request.skip_unreadable) {
    out.options.emplace(model::k_skip_unreadable_option, "1");
  }
  return out;
}

RestoreRequest RepairSubject::restore_request(const std::string& backup, bool dry_run) {
  // A missing store may have come back since the plan was made, with its volume.
  RestoreRequest restoring{backup, path, held.has_value(), write_request(dry_run)};
  restoring.guard = held ? &held->guard() : nullptr;
  return restoring;
}

const StoreBackup* RepairSubject::newest_good_backup() const {
  const auto newest = std::ranges::find_if(
      backups, [](const StoreBackup& one) { return one.verified && !one.changes.is_abandoned; });
  return newest != backups.end() && !are_backups_doubtful ? &*newest : nullptr;
}

std::uint64_t RepairSubject::end_of_log(const std::string& at) const {
  const auto read = [&]() -> Result<std::uint64_t> {
    VARVE_ASSIGN(const auto view, format.open(files, at, open));
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
    VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, format, *view));
    return end && end->last ? *end->last + 1 : extent.first;
  };
  return traits().counts_entries ? 0 : read().value_or(0);
}

bool shows_broken_store(const Error& error) {
  return error.reason != model::k_fill_from_option &&
         (error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
          error.code == ErrorCode::not_a_store || error.system_errno == ENOENT);
}

}  // namespace varve::store
