// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/prune_plan.hpp"

#include <algorithm>
#include <set>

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
  if (!facts.lost_key.empty()) {
    return BackupFate::last_key;
  }
  if (!facts.intact_part.empty()) {
    return BackupFate::last_intact;
  }
  if (!is_due) {
    return BackupFate::recent;
  }
  if (facts.is_last_understood) {
    return BackupFate::last_understood;
  }
  return facts.is_last_of_period ? BackupFate::periodic : BackupFate::remove;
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

void mark_periods(std::span<BackupFacts> backups, std::int64_t BackupFacts::* period,
                  std::uint64_t count, std::optional<std::int64_t> current) {
  std::set<std::int64_t> seen;
  if (current) {
    seen.insert(*current);
  }
  for (BackupFacts& facts : backups) {
    if (facts.verified && seen.size() < count && seen.insert(facts.*period).second) {
      facts.is_last_of_period = true;
    }
  }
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

bool is_superseded(BackupFacts facts) {
  if (facts.use == BackupFacts::Use::of_another_store) {
    facts.use = BackupFacts::Use::unused;
  }
  const BackupFate fate = fate_of(facts, true);
  return fate == BackupFate::remove || fate == BackupFate::periodic ||
         fate == BackupFate::last_understood;
}

std::vector<std::size_t> surplus_unverified(std::span<const BackupFacts> backups,
                                            std::int64_t today) {
  constexpr std::size_t k_newest_kept = 3;  // with the new one
  const auto is_replaced = [](const BackupFacts& one) { return one.recreated || one.repaired; };
  std::set<std::int64_t> seen = {today};
  std::vector<std::size_t> surplus;
  for (std::size_t i = 0; i < backups.size() && !backups[i].verified; ++i) {
    const bool is_last_of_day = seen.insert(backups[i].day).second;
    const bool is_first =
        i + 1 == backups.size() || backups[i + 1].verified || is_replaced(backups[i + 1]);
    if (i + 1 >= k_newest_kept && !is_last_of_day && !is_first && !is_replaced(backups[i]) &&
        !backups[i].held) {
      surplus.push_back(i);
    }
  }
  return surplus;
}

}  // namespace varve::store
