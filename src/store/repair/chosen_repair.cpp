// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/chosen_repair.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iterator>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "base/shell_word.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/overlay.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/placement.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/salvaged_backup.hpp"
#include "store/repair/store_condition.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;

// Until they are registered again, the writer may drop records that they have not taken.
void plan_lost_consumers(const RepairSubject& store, RepairPlan& plan) {
  const StoreBackup* const newest = store.newest_good_backup();
  if (newest == nullptr || newest->replaced_since) {
    return;
  }
  for (const model::IntentChange& change :
       model::intent_changes(store.format, store.files, newest->path, store.path)) {
    if (change.is_lost) {
      plan.lost_consumers.push_back({model::IntentChange::Kind::consumer_kept, change.name});
      plan.add_harm({"consumer_rewound", Harm::changed, Bound::at_least, 0,
                     "consumer " + change.name +
                         " has lost its files, so it is registered again at the first record"});
    }
  }
}

void plan_rewinds(const RepairSubject& store, RepairPlan& plan) {
  const model::IntentRules* const rules = store.format.descriptor().intent;
  if (rules == nullptr || rules->lost_places == nullptr) {
    return;
  }
  // A restore brings the backup's places, which may have been lost already.
  const bool restores = plan.report.method == RepairMethod::restore;
  if (const auto root =
          store.files.open_directory(restores ? plan.report.backups_used.front() : store.path)) {
    plan.rewinds = rules->lost_places(**root);
  }
  std::erase_if(plan.rewinds, [&](const model::LostPlace& place) {
    return plan.report.method == RepairMethod::fill && plan.trial &&
           plan.trial->source->alters(place.file);
  });
  for (const model::LostPlace& place : plan.rewinds) {
    std::erase_if(plan.report.consequences, [&](const Consequence& one) {
      return one.code == "warning" && one.message.starts_with(place.file);
    });
    plan.add_harm({"consumer_rewound", Harm::changed, Bound::at_least, 0,
                   "consumer " + place.consumer +
                       " has lost its place, so it continues at the first record"});
  }
  if (!restores) {
    plan_lost_consumers(store, plan);
  }
  if ((!plan.rewinds.empty() || !plan.lost_consumers.empty()) &&
      plan.report.method == RepairMethod::none) {
    plan.report.method = RepairMethod::recover;
    plan.report.verdict = Verdict::damaged;
    plan.only_rewinds = true;
  }
}

void plan_for_other_files(const RepairSubject& store, RepairPlan& plan) {
  const bool copies_them =
      plan.report.method == RepairMethod::fill || plan.report.method == RepairMethod::salvage;
  if (!copies_them || !plan.trial || has_code(plan.report.consequences, "unreadable_bytes")) {
    return;
  }
  if (const auto found = unreadable_other_files(store.format, store.files, store.path, *plan.trial);
      !found.empty()) {
    plan.add_harm({"unreadable_bytes",
                   Harm::lost,
                   Bound::at_least,
                   0,
                   "the disk cannot read a part of " + model::count_of(found.size(), "file") +
                       " outside the log, such as " + found.front(),
                   {found.begin(), found.end()}});
  }
}

// A backup that cannot be restored may be the only one with the settings that the store has lost.
void plan_settings_after_restore(const RepairSubject& store, RepairPlan& plan) {
  if (plan.report.method != RepairMethod::restore) {
    return;
  }
  const auto is_lost = [&](const std::string& file) {
    return !store.files.identity_of(io::join(store.path, file)) &&
           !store.files.identity_of(io::join(plan.report.backups_used.front(), file));
  };
  for (const StoreBackup& backup : store.backups) {
    const auto saved = model::list_side_files(store.format, store.files, backup.path);
    if (!saved) {
      continue;
    }
    for (const auto& [file, found] : *saved) {
      if (found.rule->role == model::SideRole::intent && found.must_remain() && found.bytes != 0 &&
          is_lost(file)) {
        plan.add_harm({"policy_changes", Harm::changed, Bound::at_least, 0,
                       fmt::format("{} may be taken from {}; {}", file, backup.path,
                                   model::effect_of_older_copy(*found.rule, file))});
        plan.fills_settings = true;
        return;
      }
    }
  }
}

// Nullopt if damage hides the answer.
std::optional<bool> plan_lacks_records_of(const RepairSubject& store, const RepairPlan& plan,
                                          const StoreBackup& backup) {
  if (!plan.trial || plan.report.method == RepairMethod::recover) {
    return store.lacks_records_of(backup, store.files);
  }
  const auto filled = plan.trial->source->filled_files();
  if (!filled || !is_comparable(store.format, *plan.trial)) {
    return std::nullopt;
  }
  const auto found =
      compare_copies(store.format, **filled, backup.path, store.path, store.open, {});
  if (!found) {
    return std::nullopt;
  }
  return *found == model::Succession::lost;
}

// A healthy store gets this warning too.
void warn_of_held_backup(const RepairSubject& store, RepairPlan& plan) {
  if (plan.report.method == RepairMethod::none || plan.report.harm() >= Harm::lost ||
      has_code(plan.report.consequences, "backup_has_more")) {
    return;
  }
  const StoreBackup* const held = held_backup(store.format, store.files, store.path, store.backups);
  if (held != nullptr && plan_lacks_records_of(store, plan, *held) == true) {
    plan.report.consequences.push_back(
        {"earlier_loss", Harm::none, Bound::at_least, 0,
         held->path + " has records that the store had lost before; keep that backup, and repair "
                      "again, which may bring them back"});
  }
}

// Refuses a store that verifies, but that other files with fewer records have replaced: only the
// operator knows which of the two is wanted. The plan for a damaged one states that loss.
Result<void> check_for_removals(const RepairSubject& store, RepairPlan& plan) {
  const StoreBackup* const newest = store.newest_good_backup();
  if (newest == nullptr || plan.report.method == RepairMethod::restore) {
    return {};
  }
  std::optional<bool> lacks = false;
  if (is_replaced_from_outside(store.format, store.files, store.path, *newest)) {
    lacks = plan_lacks_records_of(store, plan, *newest);
  }
  // A plan that cannot compare must not claim to lose nothing. But a document's own writer replaces
  // its file, so that is no sign of a loss.
  const bool stays_short =
      lacks.value_or(plan.report.harm() < Harm::lost && !store.format.descriptor().entries.empty());
  if (plan.report.harm() >= Harm::lost ||
      (plan.trial && plan.trial->source->outcome().verdict != Verdict::clean)) {
    if (stays_short) {
      plan.add_harm({"backup_has_more", Harm::lost, Bound::at_least, 0,
                     fmt::format("the store was created again or replaced, and {} records of {}; "
                                 "unless that is intended, restore that backup instead",
                                 lacks.has_value() ? "lacks" : "may lack", newest->path)});
    }
    return {};
  }
  for (Consequence& one :
       warn_of_removals(store.format, store.files, store.path, store.backups, store.open)) {
    if (one.code == "follow_up" && !plan.lost_consumers.empty()) {
      continue;  // the plan registers that consumer
    }
    if (one.code != "store_replaced") {
      plan.report.consequences.push_back(std::move(one));
    } else if (stays_short) {
      // A repair's new numbers can look like a loss, so that needs the closer comparison.
      if (!model::is_made_by_lossless_repair(store.files, store.path) ||
          has_lost_records(store.format, store.files, store.path, *newest, store.open)
              .value_or(true)) {
        return fail(ErrorCode::damaged, "repair", "the store verifies, but " + one.message,
                    plan.report.path);
      }
      one.message.insert(0, "the store has been repaired, but before that ");
      plan.report.consequences.push_back(std::move(one));
    }
  }
  return {};
}

}  // namespace

void RepairPlan::add_harm(Consequence consequence) {
  report.consequences.push_back(std::move(consequence));
  report.needs.harm = true;
}

void RepairPlan::use_backup(const StoreBackup& backup) {
  report.backups_used.push_back(backup.path);
  report.backup_time_us.reset();
  if (backup.created_us != 0) {
    report.backup_time_us = static_cast<std::int64_t>(backup.created_us);
  }
}

Consequence loss_of_missing_store() {
  return {"store_missing", Harm::lost, Bound::at_least, 0,
          "whatever was written after the backup is lost, and new records will take its numbers"};
}

void adopt_salvage(RepairSubject& store, RepairPlan& plan, const RepairWays& ways,
                   const RepairWay& way) {
  VARVE_ASSERT(way.trial);
  plan.trial = way.trial;
  if (!plan.trial) {
    return;
  }
  const model::FillOutcome& fill = plan.trial->source->outcome();
  plan.report.consequences = way.consequences;
  // The bounds of a gap may be all that is known of the amount.
  if (const auto gaps = std::ranges::find(plan.report.consequences, "gaps", &Consequence::code);
      gaps != plan.report.consequences.end() && gaps->items.size() == 1) {
    gaps->message += " (" + *gaps->items.front().as_text() + ')';
  }
  if (store.format.descriptor().log.sparse && has_code(way.consequences, "records_lost") &&
      plan.trial->report.lost.records == 0 && plan.trial->report.unknown_records == 0 &&
      plan.trial->report.set_aside.records == 0) {
    plan.report.consequences.push_back({"loss_unproven", Harm::none, Bound::exact, 1,
                                        "no row is known to be missing, so the gap may be empty"});
  }
  plan.report.needs = model::consent_needed(way.facts);
  plan.report.method = fill.is_filled ? RepairMethod::fill : RepairMethod::salvage;
  if (ways.is_recovery(way) && store.held && store.held->guard().is_recoverable()) {
    plan.report.method = RepairMethod::recover;
  }
  plan.report.backups_used.clear();
  plan.report.backup_time_us.reset();
  // The copy from which a format has taken jobs or entries, instead of bytes.
  const Json* const taken_from = plan.trial->report.detail.find("taken_from");
  for (const StoreBackup& backup : store.backups) {
    if (std::ranges::count(fill.used_copies, backup.path) != 0 ||
        (taken_from != nullptr && *taken_from->as_text() == backup.path)) {
      plan.report.method = RepairMethod::fill;
      plan.use_backup(backup);
    }
  }
  if (way.facts.keeps_nothing) {
    plan.add_harm(
        {"nothing_kept", Harm::lost, Bound::at_least, 0, "the repaired store will be empty"});
  }
  plan.trial->faults.drop_damaged_settings();
  for (const auto& [file, code] : plan.trial->faults.damaged_settings) {
    plan.add_harm({"settings_lost", Harm::changed, Bound::at_least, 0,
                   file + " is damaged and is left out, so every pause and limit ends"});
  }
  for (const auto& [code, message] : plan.trial->faults.beyond_salvage) {
    plan.add_harm({"fault_remains", Harm::delayed, Bound::exact, 1, "a fault remains: " + message});
  }
  if (fill.has_unreadable) {
    plan.report.consequences.push_back({"bad_sectors", Harm::none, Bound::at_least, 1,
                                        "the disk cannot read some sectors; check it (dmesg, "
                                        "smartctl) before you use it again"});
  }
}

Result<bool> adopt_backup(RepairSubject& store, RepairPlan& plan, const RepairWay& way,
                          const StoreBackup& backup) {
  auto tried = store.restore_from(backup.path, nullptr, true);
  const auto is_damaged = [&tried] {
    return !tried && (shows_broken_store(tried.error()) || model::is_unreadable(tried.error()));
  };
  std::optional<SalvagedBackup> salvaged;
  if (is_damaged() && store.is_gone()) {
    VARVE_ASSIGN(salvaged, salvage_backup(store, backup));
  }
  if (salvaged) {
    tried = store.restore_from(backup.path, &salvaged->trial, true);
  }
  if (is_damaged()) {
    plan.passed_over.push_back({"backup_damaged", Harm::none, Bound::exact, 1,
                                backup.path + " is passed over, because it is damaged; `varve "
                                              "salvage` with -o can save its intact records"});
    return false;
  }
  VARVE_TRY(tried);
  plan.report.method = RepairMethod::restore;
  plan.report.needs = model::consent_needed(way.facts);
  plan.report.consequences = std::move(tried->consequences);
  if (salvaged) {
    std::ranges::move(salvaged->consequences, std::back_inserter(plan.report.consequences));
    plan.backup_trial = std::move(salvaged->trial);
  }
  if (const auto torn =
          std::ranges::find(plan.report.consequences, "backup_torn", &Consequence::code);
      torn != plan.report.consequences.end()) {
    torn->message =
        "the backup ends in an unfinished write, so the restored store is salvaged too; you can "
        "delete the copy " +
        plan.report.path + ".before-salvage-TIME that this leaves";
  }
  std::ranges::copy_if(way.consequences, std::back_inserter(plan.report.consequences),
                       [](const Consequence& one) { return one.count != 0; });
  // Such as of a loss that the store already had when it was backed up.
  if (!salvaged) {
    std::ranges::copy(examine_store(store.format, store.files, backup.path, store.open, true)
                          .value_or(StoreCondition())
                          .warnings,
                      std::back_inserter(plan.report.consequences));
  }
  if (store.is_gone()) {
    // The store may be intact elsewhere, so no unattended --yes must put an older one here.
    plan.report.needs.discard_newer = true;
    plan.add_harm(loss_of_missing_store());
  }
  plan.report.backups_used.clear();
  plan.use_backup(backup);
  return true;
}

Result<void> add_side_effects(const RepairSubject& store, RepairPlan& plan) {
  plan_rewinds(store, plan);
  plan_for_other_files(store, plan);
  plan_settings_after_restore(store, plan);
  VARVE_TRY(check_for_removals(store, plan));
  std::ranges::move(plan.passed_over, std::back_inserter(plan.report.consequences));
  warn_of_held_backup(store, plan);
  return {};
}

void finish_plan(const RepairSubject& store, RepairPlan& plan) {
  std::ranges::stable_sort(plan.report.consequences, std::greater(), &Consequence::harm);
  plan.report.needs.harm = plan.report.needs.harm || plan.report.harm() != Harm::none;
  // The plan may know of a loss that the salvage does not, which must not be noted as lossless.
  if (plan.trial && plan.report.harm() >= Harm::lost) {
    plan.trial->lacks_saved_records = true;
  }
  std::string& command = plan.report.command;
  command = "varve repair " + base::shell_word(plan.report.path);
  if (!store.request.backups.empty()) {
    command += " --backups " + base::shell_word(store.request.backups);
  }
  for (const auto& [name, value] : store.request.options) {
    command += " --" + name + ' ' + base::shell_word(value);
  }
  if (store.request.max_memory_bytes != RepairRequest().max_memory_bytes) {
    command += fmt::format(" --max-memory {}", store.request.max_memory_bytes);
  }
  command += plan.report.needs.harm ? " --yes" : "";
  command += plan.report.needs.discard_newer ? " --discard-newer" : "";
  command += plan.report.needs.unproven ? " --accept-unproven" : "";
}

}  // namespace varve::store
