// SPDX-License-Identifier: MIT OR Apache-2.0
// Opening a store, for writing or as a snapshot.
//
// A snapshot of a large file takes longer to load than a busy writer takes to reuse its pages. So
// the reader pins the epoch that it saw, with a signal that the writer checks before it reuses the
// pages of an older world. The writer holds a signal of its own, which says that it checks.
// Without that signal, a snapshot counts only if no flush intervened.
#include <algorithm>

#include "io/access.hpp"
#include "io/disk_reserve.hpp"
#include "io/sync_ancestors.hpp"
#include "io/watched_file.hpp"
#include "kladde/read/epoch_pin.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/write/store_core.hpp"
#include "model/repair_advice.hpp"

namespace varve::kladde {

namespace {

constexpr unsigned k_load_attempts = 8;

Result<void> load_snapshot(StoreCore& core, const StoreCore::Use& use) {
  core.guard.allow_in_child();
  for (unsigned attempt = 0; attempt < k_load_attempts; ++attempt) {
    VARVE_ASSIGN(const auto before, governing_epoch(*core.file));
    core.unpin();
    const bool pinned = before && core.signals.hold(k_first_pin_signal + *before);
    auto status = core.load_read_only(use);
    VARVE_ASSIGN(const auto after, governing_epoch(*core.file));
    if (before == after ||
        (status && pinned && core.signals.held_elsewhere(k_writer_signal, k_writer_signal + 1))) {
      VARVE_ASSIGN(core.snapshot_status, std::move(status));
      return {};
    }
  }
  return changed_while_read(*core.file, 0);
}

// A writer that was killed while it created or replaced the file leaves a name that is not durable.
// A power cut would take it away with all that is acknowledged from now on.
Result<void> sync_name(io::FileSystem& files, const std::string& path) {
  return io::sync_parent(files, io::resolve_last_component(files, path));
}

// A partial last page must go before the file grows. With zeros after it, it could become a header
// that governs. And a power failure could keep a transaction in it but lose the file's new length,
// which would look like a cut. The replay has refused the file if that page has one already.
Result<void> drop_partial_page(io::File& file, const World& world) {
  const std::uint64_t partial_bytes = world.file_bytes % k_page_bytes;
  if (partial_bytes == 0) {
    return {};
  }
  return file.truncate(world.file_bytes - partial_bytes);
}

Result<void> load_for_writing(io::FileSystem& files, Store& store, const StoreCore::Use& use) {
  StoreCore& core = StoreCore::of(store);
  core.signals.hold(k_writer_signal);
  core.space.watch_readers([&signals = core.signals](std::uint64_t epoch) {
    return signals.held_elsewhere(k_first_pin_signal, k_first_pin_signal + epoch);
  });
  LoadRequest request = load_request_for(core.options);
  request.sum_journal_pages = true;
  VARVE_ASSIGN(auto world, load_world(*core.file, request, Policy::strict(core.path)));
  VARVE_TRY(check_dialect(*core.file, *world, core.options));
  core.committed = std::move(world->allocations);
  world->allocations.clear();
  world->tree.statements = LargeVector<Statement>();  // resolved: nothing reads them any more
  VARVE_ASSIGN(const Journal journal, core.replay(*world, request));
  if (use.refuses_lost_header) {
    VARVE_TRY(refuse_lost_header(*core.file, *world, journal));
  }
  if (use.accept) {
    VARVE_TRY(use.accept(store));
  }
  if (use.before_recovery) {
    VARVE_TRY(use.before_recovery(*core.file, *world, journal));
  }
  VARVE_TRY(drop_partial_page(*core.file, *world));
  VARVE_TRY(core.make_slots(*world));
  // The governing header may not be durable yet: no page may be reused before it is.
  VARVE_TRY(core.file->data_sync());
  VARVE_TRY(sync_name(files, core.path));
  return core.recover(files, *world, journal, use.defer_fold);
}

}  // namespace

Result<std::unique_ptr<Store>> StoreCore::open(io::FileSystem& files, const std::string& path,
                                               const StoreOptions& options, const Use& use) {
  StoreOptions checked = options;
  checked.journal_budget_pages = std::max<std::uint32_t>(options.journal_budget_pages, 1);
  checked.inline_bytes = std::min(options.inline_bytes, k_b_max_inline_bytes);
  VARVE_ASSIGN(auto file, files.open_file(path, options.read_only ? io::OpenMode::read
                                                                  : io::OpenMode::read_write));
  const io::RangeLocks signals(*file);
  if (!options.read_only) {
    VARVE_TRY(file->lock(io::LockKind::exclusive));
    VARVE_ASSIGN(const bool named, file->is_at_path());
    if (!named) {
      return fail(ErrorCode::locked, "locked",
                  "the file was replaced while it was being opened; try again", path);
    }
    VARVE_ASSIGN(file, io::watch_for_replacement(std::move(file)));
  }
  std::unique_ptr<Store> store(
      new Store(std::make_unique<StoreCore>(std::move(file), path, checked, use.cache_pages)));
  StoreCore& core = of(*store);
  core.signals = signals;
  core.short_pauses = use.short_pauses;
  core.end_pages_on_request = use.end_pages_on_request;
  core.marks_syncs = use.marks_syncs;
  core.journal.write_back_early(core.syncs_each_commit());
  auto loaded = options.read_only ? load_snapshot(core, use) : load_for_writing(files, *store, use);
  if (!loaded && io::is_out_of_space(loaded.error()) && !use.defer_fold) {
    // The fold needs space, but reading does not. The failure may have poisoned the handle.
    store.reset();
    Use deferred = use;
    deferred.defer_fold = true;
    return open(files, path, options, deferred);
  }
  if (!loaded && loaded.error().reason == word::not_kladde) {
    loaded.error().message +=
        "; if it was one, `" + model::repair_command(path) + " --backups DIR` restores it";
  }
  VARVE_TRY(loaded);
  if (options.read_only && use.accept) {
    VARVE_TRY(use.accept(*store));
  }
  if (!use.stay_pinned) {
    core.unpin();
  }
  return store;
}

void StoreCore::unpin() const {
  if (options.read_only) {
    signals.release_all();
  }
}

Result<std::unique_ptr<Store>> Store::open(io::FileSystem& files, const std::string& path,
                                           const StoreOptions& options) {
  return StoreCore::open(files, path, options, {StoreCore::k_cache_pages, false});
}

}  // namespace varve::kladde
