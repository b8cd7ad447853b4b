// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/prune_plan.hpp"

namespace varve::store {

namespace {

// The first case that applies decides.
BackupFate fate_of(const BackupFacts& facts, bool is_due) {
  using enum model::Succession;
  if (is_due && facts.use != BackupFacts::Use::unused) {
    return facts.use == BackupFacts::Use::unknown ? BackupFate::unchecked : BackupFate::in_use;
  }
  if (!facts.succession) {
    return is_due || facts.held ? BackupFate::unchecked : BackupFate::recent;
  }
  if (facts.succession == lost) {
    return BackupFate::last_copy;
  }
  // After a repair, a drop or a compaction can hide what was lost.
  const bool replaced = facts.repaired || facts.succession == renumbered ||
                        facts.succession == unexplained ||
                        (facts.recreated && facts.succession != rewritten);
  if (facts.succession != contained && (replaced || facts.held)) {
    return BackupFate::before_replacement;
  }
  if (!facts.intact_part.empty()) {
    return BackupFate::last_intact;
  }
  return is_due ? BackupFate::remove : BackupFate::recent;
}

}  // namespace

std::size_t first_due(std::span<const BackupFacts> backups,
                      std::optional<std::uint64_t> keep_last) {
  std::size_t at = 0;
  for (std::uint64_t kept = 1; at < backups.size() && kept != keep_last; ++at) {
    kept += backups[at].verified ? 1 : 0;
  }
  return at;
}

std::vector<BackupFate> plan_pruning(std::span<const BackupFacts> backups,
                                     std::optional<std::uint64_t> keep_last) {
  const std::size_t due = first_due(backups, keep_last);
  std::vector<BackupFate> plan;
  for (const BackupFacts& facts : backups) {
    plan.push_back(fate_of(facts, plan.size() >= due));
  }
  return plan;
}

}  // namespace varve::store
