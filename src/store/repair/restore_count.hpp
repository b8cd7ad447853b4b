// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts what the restore of a backup would change, compared with a salvage, so that the planner
// can rank the two. A document counts its entries itself; the other stores are compared by the
// numbers of their records.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/replace/salvage_trial.hpp"

namespace varve::store {

struct RestoreCount {
  std::uint64_t regained = 0;  // the backup has them, and the salvage lacks them
  std::uint64_t undone = 0;    // the salvage keeps them, and the backup lacks them
  std::uint64_t revived = 0;   // the backup has them, and the store has dropped them since
  std::uint64_t reused = 0;    // numbers after the backup's end, which new records would take
  bool is_unproven = false;    // the backup goes on past the store's end
  std::vector<Consequence> consequences = {};
};

// `salvage` is a dry run for the store at `path`. Nullopt if nothing shows that the two share a
// history, as after a queue's compaction, or if either cannot be read far enough to count.
std::optional<RestoreCount> count_restore(const Format& format, const std::string& path,
                                          const model::SalvageTrial& salvage,
                                          const std::string& backup);

// What the restore of `backup` undoes in a document, with the paths of the entries. Each of `ways`
// is a dry run, which need not be fit to keep. Unset if nothing has changed, or if none of them
// finds a document to compare.
std::optional<Consequence> changes_undone_by_restore(
    const Format& format, std::span<const model::SalvageTrial* const> ways,
    const std::string& backup);
// The same for a document at `path` of which there is no dry run yet.
std::optional<Consequence> changes_undone_by_restore(const Format& format, io::FileSystem& files,
                                                     const std::string& path,
                                                     SalvageRequest request,
                                                     const std::string& backup);

}  // namespace varve::store
