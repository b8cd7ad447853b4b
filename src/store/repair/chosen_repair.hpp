// SPDX-License-Identifier: MIT OR Apache-2.0
// The plan of a repair: the best candidate, with all that the operator is told about it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/backup/intent.hpp"
#include "store/repair/repair_subject.hpp"
#include "store/repair/repair_ways.hpp"

namespace varve::store {

struct RepairPlan {
  RepairReport report;
  std::optional<model::SalvageTrial> trial;         // of the store's salvage or fill
  std::optional<model::SalvageTrial> backup_trial;  // if a damaged backup is restored
  std::vector<Consequence> passed_over;             // notes on backups, which end the report
  std::vector<Finding> warnings;  // of a store that is left alone, or of the restored one
  std::vector<model::LostPlace> rewinds;
  std::vector<model::IntentChange> lost_consumers;  // for IntentRules::keep
  std::string places_from;  // the backup that has their places; if empty, they get the first record
  bool fills_settings = false;     // after the restore, from another backup
  bool has_backup_faults = false;  // so the restored store will have them too
  bool joins_jobs = false;         // see joined_jobs.hpp

  void add_harm(Consequence consequence);
  // Older backups follow newer ones.
  void use_backup(const StoreBackup& backup);
};

// Each replaces the way that the plan had.
void adopt_salvage(RepairSubject& store, RepairPlan& plan, const RepairWays& ways,
                   const RepairWay& way);
// False if the backup is damaged, and no salvage of it is better than an older one.
Result<bool> adopt_backup(RepairSubject& store, RepairPlan& plan, const RepairWay& way,
                          const StoreBackup& backup);

// Adds what follows from any candidate, even from none: lost places, unreadable files, and warnings
// about backups.
Result<void> add_side_effects(const RepairSubject& store, RepairPlan& plan);
// For the steps in its report: sorts the consequences, and sets the command that consents to them.
void finish_plan(const RepairSubject& store, RepairPlan& plan);

Consequence loss_of_missing_store(const RepairSubject& store);
// Of a queue that lacks records of its backup, and so cannot show what followed them.
Consequence loss_of_rolled_back_queue();

}  // namespace varve::store
