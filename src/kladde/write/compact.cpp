// SPDX-License-Identifier: MIT OR Apache-2.0
// Consolidation run to its end.
#include <algorithm>
#include <utility>

#include "kladde/write/flush.hpp"

namespace varve::kladde {

namespace {

constexpr unsigned k_idle_steps = 3;
constexpr std::uint64_t k_max_step_work = std::uint64_t{1} << 18;  // bounds the memory of a step

}  // namespace

Result<void> StoreCore::compact() {
  begin_compaction();
  return continue_compaction(UINT64_MAX);
}

void StoreCore::begin_compaction() {
  compaction = Compaction{};
  next_crumbs = 1;
  space.prefer_long_runs(false);
}

// Step by step, until nothing becomes smaller for a while: the first steps may make the file
// longer, where it has no holes yet.
Result<void> StoreCore::continue_compaction(std::uint64_t max_work) {
  auto [fewest_used, fewest_pages, idle] = *std::exchange(compaction, std::nullopt);
  if (has_news()) {
    VARVE_TRY(flush());
  }
  for (std::uint64_t work = 0; idle < k_idle_steps;) {
    if (work >= max_work) {
      compaction = {fewest_used, fewest_pages, idle};
      break;
    }
    {
      const base::Interruptible between_steps(true);
      base::interruption_point();
    }
    VARVE_TRY(sync());  // ends the quarantine of what the step before dropped
    VARVE_TRY(poison_on_error(space.trim(*file, 1, false)));
    const bool unseen = next_crumbs <= k_max_u32;
    const std::uint64_t used = ledger.data_pages() + shape.leaves.size() + shape.interior.size();
    const bool smaller = used < fewest_used || space.page_count() < fewest_pages;
    idle = smaller || unseen ? 0 : idle + 1;
    fewest_used = std::min(fewest_used, used);
    fewest_pages = std::min(fewest_pages, space.page_count());
    VARVE_ASSIGN(Consolidation step,
                 choose_consolidation(*this, Effort::full, std::min(max_work, k_max_step_work)));
    work += step.work;
    if (step.empty() && ledger.dead_tables().empty() && folded_journals.empty()) {
      return {};
    }
    VARVE_TRY(Flush(*this, std::move(step)).run(Flush::Check::read_back));
  }
  return {};
}

}  // namespace varve::kladde
