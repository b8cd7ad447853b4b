// SPDX-License-Identifier: MIT OR Apache-2.0
// Closing a store. A flush cannot write over the journal that it folds, so its pages often lie
// after a long run of free ones, which cutting the file's end does not reach.
#include "io/disk_reserve.hpp"
#include "kladde/codec/roots.hpp"
#include "kladde/write/flush.hpp"

namespace varve::kladde {

Result<bool> StoreCore::cut_dead_journal() {
  // A reader that refreshes may need the journals. One that is loading keeps its pages from
  // becoming free, so that nothing is gained.
  if (!options.consolidate || header.epoch == opened_epoch || !folded_journals.empty()) {
    return false;
  }
  VARVE_ASSIGN(Consolidation moves, choose_new_end_pages(*this));
  if (moves.empty()) {
    return false;
  }
  VARVE_TRY(Flush(*this, std::move(moves)).run(Flush::Check::read_back));
  // The older header still names the pages that are to be cut off. With one more flush, the file
  // can lose either header.
  VARVE_TRY(Flush(*this, {}).run());
  // This comes before the sync, which would also free the pages that only the older header names.
  VARVE_TRY(poison_on_error(space.trim(*file, 1, true)));
  VARVE_TRY(sync());
  return true;
}

Result<void> StoreCore::close(DeadJournal dead_journal) {
  if (options.read_only || closed) {
    closed = true;
    return {};
  }
  if (guard.inherited()) {
    return {};
  }
  auto outcome = change([&]() -> Result<void> {
    // A file that opening has left as it was, for lack of space, is durable.
    if ((recovering || save_lost_header) && roots == roots_of(header)) {
      closed = true;
      return {};
    }
    VARVE_TRY(flush_and_trim());
    VARVE_TRY(sync());
    closed = true;
    if (dead_journal == DeadJournal::cut) {
      const auto cut = cut_dead_journal();
      // Every change is durable by now, so a full disk is no reason to fail.
      if (!cut && !io::is_out_of_space(cut.error())) {
        return std::unexpected(cut.error());
      }
      if (!cut || *cut) {
        return {};
      }
    }
    return space.trim(*file, 1, journal.transactions() == 0);
  });
  // Otherwise the disk was full, and the caller may retry.
  if (closed || poisoned || !guard.usable()) {
    signals.release_all();
    VARVE_TRY(file->unlock());
  }
  return outcome;
}

}  // namespace varve::kladde
