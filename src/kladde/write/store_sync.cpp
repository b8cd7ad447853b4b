// SPDX-License-Identifier: MIT OR Apache-2.0
// Making commits durable, and recording that they are.
//
// The journal has no end, so a damaged last transaction looks like one that a crash has torn. A
// document therefore appends a sync marker, which is a transaction without records, after each sync
// that has covered a change. Readers then know that the transactions before it, and the header that
// names their journal, were complete. The marker must never precede the sync, and needs none of its
// own: if a power failure takes it, the changes are still there.
#include <tuple>

#include "base/interrupt.hpp"
#include "io/watched_file.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

Result<void> sync_data(StoreCore& core) { return core.poison_on_error(core.file->data_sync()); }

}  // namespace

Result<void> StoreCore::sync() {
  VARVE_TRY(sync_data(*this));
  space.header_is_durable();
  return {};
}

Result<void> StoreCore::append_sync_marker() {
  if (!journal.ends_with_records()) {
    return {};
  }
  VARVE_ASSIGN(const std::vector<PageNumber> fresh, space.take(*file, journal.pages_needed(0)));
  VARVE_TRY(poison_on_error(journal.append(*file, {}, fresh, appended)));
  checked.add_journal(journal.evicted());
  // The writer may now be idle for long, during which somebody may copy a backup over the file.
  io::check_before_next_change(*file);
  return {};
}

Result<void> StoreCore::sync_commits() {
  if (!marks_syncs) {
    return sync();
  }
  VARVE_TRY(sync_data(*this));
  // The commits are durable, so the caller must not take them for failed. A full disk leaves the
  // store usable, and a failed write poisons it, which the next call reports.
  if (guard.usable()) {
    guard.after_commit([this] {
      space.header_is_durable();
      std::ignore = append_sync_marker();
    });
  }
  return {};
}

void StoreCore::sync_before_destruction() noexcept {
  if (marks_syncs && options.defer_sync && guard.usable() && journal.ends_with_records()) {
    base::best_effort([this] { return change([this] { return sync_commits(); }); });
  }
}

Result<void> Store::sync() {
  return core_->change([this] { return core_->sync_commits(); });
}

}  // namespace varve::kladde
