// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/decision.hpp"

#include <utility>

namespace varve::store {

namespace {

// The first case that applies decides.
Refusal refusal_for(const Situation& now) {
  if (now.has_newer_data) {
    return Refusal::newer_data;
  }
  if (now.verdict == Verdict::unknown) {
    return Refusal::unknown_verdict;
  }
  if (now.relation == BackupRelation::replaced) {
    return Refusal::replaced;
  }
  if (now.relation == BackupRelation::diverged) {
    return Refusal::diverged;
  }
  if (now.may_have_lost_key && now.method == RepairMethod::none) {
    return Refusal::absent_key;
  }
  if (now.verdict == Verdict::clean || now.method != RepairMethod::none) {
    return Refusal::none;
  }
  return now.relation == BackupRelation::unrelated ? Refusal::foreign_backups : Refusal::hopeless;
}

}  // namespace

Decision decide(const Situation& situation) {
  Decision out{refusal_for(situation)};
  if (out.refusal != Refusal::none) {
    return out;
  }
  const bool restores = situation.method == RepairMethod::restore;
  const std::pair<RepairStep, bool> table[] = {
      {RepairStep::recover, situation.method == RepairMethod::recover},
      {RepairStep::fill, situation.method == RepairMethod::fill},
      {RepairStep::salvage, situation.method == RepairMethod::salvage},
      {RepairStep::restore, restores},
      {RepairStep::finish_restored, restores && situation.has_backup_faults},
      {RepairStep::fill_restored,
       restores && situation.may_others_have_more && !situation.is_backup_named},
      // A restore brings the backup's consumers back by itself.
      {RepairStep::register_consumers, situation.has_lost_consumers && !restores},
      {RepairStep::rewind_consumers, situation.has_lost_places},
  };
  for (const auto& [step, is_needed] : table) {
    if (is_needed) {
      out.steps.push_back(step);
    }
  }
  return out;
}

}  // namespace varve::store
