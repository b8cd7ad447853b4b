// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/chosen_repair.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iterator>
#include <set>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "base/format.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "store/backup/backup_series.hpp"
#include "store/repair/backup_warnings.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/salvaged_backup.hpp"
#include "store/repair/store_condition.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;

// Where a consumer that is registered again continues.
Result<std::string> new_place_text(const RepairSubject& store, const RepairPlan& plan,
                                   const std::string& consumer) {
  const std::string at_first = "at the first record";
  if (plan.places_from.empty()) {
    return at_first;
  }
  const auto tried = store.format.descriptor().intent->place_from(store.files, store.path,
                                                                  plan.places_from, consumer);
  if (!tried && shows_broken_store(tried.error())) {
    return at_first;  // no method can repair this log, and the refusal will say why
  }
  VARVE_TRY(tried);
  if (!tried->saved) {
    return at_first;
  }
  const std::uint64_t saved = *tried->saved;
  const std::uint64_t place = tried->number;
  if (saved < place) {
    return base::format(
        "{}; unless it had taken them, it has missed the dropped records {} to {}, so keep {}",
        at_first, saved, place - 1, plan.places_from);
  }
  return base::format("at record {}, from its place in the backup", place);
}

// The backup that pruning keeps for consumers which the store has lost, or else the newest.
const StoreBackup* backup_with_consumers(const RepairSubject& store) {
  const StoreBackup* const newest = store.newest_good_backup();
  const auto kept = std::ranges::find_if(store.backups, [&store](const StoreBackup& one) {
    return one.may_be_chosen() && !one.changes.may_have_lost_records() &&
           store.files.inner().identity_of(io::join(one.place, k_hold_name)) &&
           std::ranges::any_of(
               model::intent_changes(store.format, store.files, one.path, store.path),
               &model::IntentChange::is_lost);
  });
  return newest != nullptr && kept != store.backups.end() ? &*kept : newest;
}

// Until they are registered again, the writer may drop records that they have not taken.
Result<void> plan_lost_consumers(const RepairSubject& store, RepairPlan& plan) {
  const StoreBackup* const newest = backup_with_consumers(store);
  if (newest == nullptr) {
    return {};
  }
  // A damaged log cannot verify a place.
  if (plan.report.method == RepairMethod::none) {
    plan.places_from = newest->path;
  }
  for (const model::IntentChange& change :
       model::intent_changes(store.format, store.files, newest->path, store.path)) {
    if (change.is_lost && !newest->changes.may_have_lost_records()) {
      plan.lost_consumers.push_back({model::IntentChange::Kind::consumer_kept, change.name});
      VARVE_ASSIGN(const std::string where, new_place_text(store, plan, change.name));
      plan.add_harm(model::consequence_of(
          "consumer_rewound", Bound::at_least, 0,
          "consumer " + change.name + " has lost its files, so it is registered again " + where));
    } else if (std::string warning = model::lost_consumer_warning(change, newest->changes);
               !warning.empty()) {
      plan.passed_over.push_back(
          model::consequence_of("follow_up", Bound::exact, 1, std::move(warning)));
    }
  }
  return {};
}

// A missing store cannot show how far its consumers had come since the backup.
Result<void> plan_repeats(const RepairSubject& store, RepairPlan& plan, const StoreBackup& backup) {
  const model::IntentRules* const rules = store.format.descriptor().intent;
  if (rules == nullptr || rules->consumers == nullptr) {
    return {};
  }
  VARVE_ASSIGN(const auto root, store.files.open_directory(backup.path));
  VARVE_ASSIGN(const auto names, rules->consumers(*root));
  for (const std::string& name : names) {
    plan.add_harm(
        model::consequence_of_intent({model::IntentChange::Kind::consumer_repeats, name}));
  }
  return {};
}

Result<void> plan_rewinds(const RepairSubject& store, RepairPlan& plan) {
  const model::IntentRules* const rules = store.format.descriptor().intent;
  if (rules == nullptr || rules->lost_places == nullptr) {
    return {};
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
    std::erase_if(plan.warnings, [&place](const Finding& one) { return one.file == place.file; });
    plan.add_harm(model::consequence_of(
        "consumer_rewound", Bound::at_least, 0,
        "consumer " + place.consumer + " has lost its place, so it continues at the first record"));
  }
  if (!restores) {
    VARVE_TRY(plan_lost_consumers(store, plan));
  }
  return {};
}

void plan_for_other_files(const RepairSubject& store, RepairPlan& plan) {
  const bool copies_them =
      plan.report.method == RepairMethod::fill || plan.report.method == RepairMethod::salvage;
  if (!copies_them || !plan.trial ||
      model::has_effect(plan.report.consequences, "unreadable_bytes")) {
    return;
  }
  if (const auto found = unreadable_other_files(store.format, store.files, store.path, *plan.trial);
      !found.empty()) {
    plan.add_harm(model::consequence_of("unreadable_bytes", Bound::at_least, 0,
                                        "the disk cannot read a part of " +
                                            model::count_of(found.size(), "file") +
                                            " outside the log, such as " + found.front(),
                                        {found.begin(), found.end()}));
  }
}

// A backup that cannot be restored may be the only one with the settings that the store has lost.
void plan_settings_after_restore(const RepairSubject& store, RepairPlan& plan) {
  if (plan.report.method != RepairMethod::restore) {
    return;
  }
  const std::string& restored = plan.report.backups_used.front();
  const bool are_unreadable =
      std::ranges::count(model::intent_changes(store.format, store.files, restored, store.path),
                         model::IntentChange::Kind::policies_unknown,
                         &model::IntentChange::kind) != 0;
  const auto is_lost = [&](const std::string& file) {
    return (are_unreadable || !store.files.identity_of(io::join(store.path, file))) &&
           !store.files.identity_of(io::join(restored, file));
  };
  for (const StoreBackup& backup : store.backups) {
    const auto saved = model::list_side_files(store.format, store.files, backup.path);
    if (!saved) {
      continue;
    }
    for (const auto& [file, found] : *saved) {
      if (found.rule->role == model::SideRole::intent && found.must_remain() && found.bytes != 0 &&
          is_lost(file)) {
        plan.add_harm(
            model::consequence_of("policy_changes", Bound::at_least, 0,
                                  base::format("{} may be taken from {}; {}", file, backup.path,
                                               model::effect_of_older_copy(*found.rule, file))));
        plan.fills_settings = true;
        return;
      }
    }
  }
}

// A backup's setting may have been removed on purpose, so the plan only names it.
Result<void> name_lacking_settings(const RepairSubject& store, RepairPlan& plan) {
  const model::IntentRules* const rules = store.format.descriptor().intent;
  const StoreBackup* const newest = store.newest_good_backup();
  if (rules == nullptr || rules->lacking == nullptr || newest == nullptr ||
      plan.report.method == RepairMethod::none ||
      model::has_effect(plan.report.consequences, "policy_changes")) {  // it takes the backup's
    return {};
  }
  // A restore keeps the settings of the store.
  std::unique_ptr<io::FileSystem> filled;
  if (plan.trial && plan.report.method != RepairMethod::restore) {
    VARVE_ASSIGN(filled, plan.trial->source->filled_files());
  }
  const auto saved = store.files.open_directory(newest->path);
  const auto kept = (filled ? *filled : store.files).open_directory(store.path);
  if (saved && kept) {
    std::ranges::move(rules->lacking(**saved, **kept), std::back_inserter(plan.passed_over));
  }
  return {};
}

// The first of each code stands for the others.
void state_warnings(RepairPlan& plan) {
  std::set<std::string> codes;
  for (const Finding& one : plan.warnings) {
    if (codes.insert(one.code).second) {
      plan.report.consequences.push_back(model::consequence_of(
          "warning", Bound::exact, 1, (one.file.empty() ? "" : one.file + ": ") + one.message,
          {Json(one.code)}));
    }
  }
}

void warn_of_damaged_journal(const model::StoreHistory& history, RepairPlan& plan) {
  if (!history.damaged_journal.empty()) {
    plan.passed_over.push_back(model::consequence_of(
        "journal_damaged", Bound::exact, 1,
        history.damaged_journal +
            " is damaged or unreadable, so an earlier repair or restore may be "
            "unknown; no record is affected, and you can delete a damaged one"));
  }
}

// A plan names each file that it could not read in full, since it may rest on that.
void name_unreadable_files(const RepairSubject& store, RepairPlan& plan) {
  const std::vector<std::string> files = store.files.unreadable_files();
  if (!files.empty()) {
    plan.report.consequences.push_back(model::consequence_of(
        "bad_sectors", Bound::at_least, 1,
        base::format(
            "the disk cannot read some sectors of {}{}; check it (dmesg, smartctl) before "
            "you use it again",
            files.front(),
            files.size() > 1 ? " and " + model::count_of(files.size() - 1, "other file") : ""),
        {files.begin(), files.end()}));
  }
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

Consequence loss_of_missing_store(const RepairSubject& store) {
  return model::consequence_of(
      "store_missing", Bound::at_least, 0,
      base::format("whatever was written after the backup is lost{}",
                   store.traits().counts_entries ? "" : ", and new records will take its numbers"));
}

Consequence loss_of_rolled_back_queue() {
  return model::consequence_of(
      "jobs_may_vanish", Bound::at_least, 0,
      "any job that was accepted between the backup and the rollback stays lost");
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
  if (Consequence* const gaps = model::find_effect(plan.report.consequences, "gaps");
      gaps != nullptr && gaps->items.size() == 1) {
    gaps->message += " (" + *gaps->items.front().as_text() + ')';
  }
  // The ways were ranked by the least that they lose. A restore covers a loss without an amount.
  const std::optional<std::uint64_t> most = plan.trial->facts.max_lost_records;
  if (Consequence* const lost = model::find_effect(plan.report.consequences, "records_lost");
      lost != nullptr && most && !store.follows_restore) {
    lost->bound = Bound::at_most;
    lost->count = *most;
  }
  if (Consequence* const unproven = model::find_effect(plan.report.consequences, "unproven_fill")) {
    unproven->count = fill.unproven_records;
    unproven->message =
        (unproven->count != 0 ? model::count_of(unproven->count, "record") : "what is taken") +
        " from the backup may be of another history, and later records may be missing";
  }
  if (store.traits().lists_gaps && model::has_effect(way.consequences, "records_lost") &&
      plan.trial->report.lost.records == 0 && plan.trial->report.unknown_records == 0 &&
      plan.trial->report.set_aside.records == 0) {
    plan.report.consequences.push_back(
        model::consequence_of("loss_unproven", Bound::exact, 1,
                              "no row is known to be missing, so the gap may be empty"));
  }
  plan.report.needs = model::consent_needed(way.facts);
  plan.report.method = fill.is_filled ? RepairMethod::fill : RepairMethod::salvage;
  if (ways.is_recovery(way) && store.held && store.held->guard().is_recoverable()) {
    plan.report.method = RepairMethod::recover;
  }
  plan.report.backups_used.clear();
  plan.report.backup_time_us.reset();
  for (const StoreBackup& backup : store.backups) {
    if (std::ranges::count(fill.used_copies, backup.path) != 0 ||
        plan.trial->facts.taken_from == backup.path) {
      plan.report.method = RepairMethod::fill;
      plan.use_backup(backup);
    }
  }
  if (way.facts.keeps_nothing) {
    plan.add_harm(model::consequence_of("nothing_kept", Bound::at_least, 0,
                                        "the repaired store will be empty"));
  }
  plan.trial->faults.drop_damaged_settings();
  for (const auto& [file, code] : plan.trial->faults.damaged_settings) {
    plan.add_harm(
        model::consequence_of("settings_lost", Bound::at_least, 0,
                              file + " is damaged and is left out, so every pause and limit ends"));
  }
  for (const auto& [code, message] : plan.trial->faults.beyond_salvage) {
    plan.add_harm(
        model::consequence_of("fault_remains", Bound::exact, 1, "a fault remains: " + message));
  }
}

Result<bool> adopt_backup(RepairSubject& store, RepairPlan& plan, const RepairWay& way,
                          const StoreBackup& backup) {
  RestoreRequest dry_run = store.restore_request(backup.path, true);
  auto tried = restore(store.formats, store.files, dry_run);
  const auto is_damaged = [&tried] {
    return !tried && (shows_broken_store(tried.error()) || model::is_unreadable(tried.error()));
  };
  std::optional<SalvagedBackup> salvaged;
  // The operator may name one that has not verified, and gets it as it is.
  const bool needs_salvage = is_damaged() || (!backup.verified && store.request.restore.empty());
  if (needs_salvage && store.is_gone()) {
    auto found = salvage_backup(store, backup);
    if (found || found.error().reason != k_tenants_reason) {
      VARVE_ASSIGN(salvaged, std::move(found));
    } else if (!backup.verified) {  // each of its tenants would need its own plan
      plan.passed_over.push_back(
          model::consequence_of("follow_up", Bound::exact, 1,
                                "to get the newer records of an unverified backup instead, run `" +
                                    restore_command(store.name, store.request, backup.path) +
                                    "`, and then repair the result with --backups"));
    }
  }
  if (salvaged) {
    dry_run.salvage = &salvaged->trial;
    tried = restore(store.formats, store.files, dry_run);
  }
  if (is_damaged() || (needs_salvage && !salvaged)) {
    plan.passed_over.push_back(damaged_backup(backup));
    return false;
  }
  VARVE_TRY(tried);
  plan.report.method = RepairMethod::restore;
  plan.report.needs = model::consent_needed(way.facts);
  plan.report.consequences = std::move(tried->consequences);
  if (!tried->doubt.empty() && !store.request.restore.empty()) {
    plan.passed_over.push_back(model::consequence_of("follow_up", Bound::exact, 1, tried->doubt));
  }
  if (salvaged) {
    std::ranges::move(salvaged->consequences, std::back_inserter(plan.report.consequences));
    plan.backup_trial = std::move(salvaged->trial);
  }
  if (Consequence* const torn = model::find_effect(plan.report.consequences, "backup_torn")) {
    torn->message =
        "the backup ends in an unfinished write, so the restored store is salvaged too; you can "
        "delete the copy " +
        store.name + ".before-salvage-TIME that this leaves";
  }
  std::ranges::copy_if(way.consequences, std::back_inserter(plan.report.consequences),
                       [](const Consequence& one) { return one.count != 0; });
  // Such as of a loss that the store already had when it was backed up.
  plan.has_backup_faults = salvaged.has_value();
  if (!salvaged) {
    const StoreCondition saved =
        examine_store(store.format, store.files, backup.path, store.open, true)
            .value_or(StoreCondition{Verdict::damaged});
    plan.has_backup_faults =
        !saved.has_newer_data && (saved.verdict != Verdict::clean || !saved.warnings.empty());
    plan.warnings = saved.warnings;
    std::erase_if(plan.warnings, [&store](const Finding& one) {  // see prepare_for_writer()
      return model::kind_of(store.format.descriptor().entries, one.file) == model::EntryKind::lock;
    });
  }
  if (store.is_gone()) {
    // The store may be intact elsewhere, so no unattended --yes must put an older one here.
    plan.report.needs.discard_newer = store.request.restore.empty();
    plan.add_harm(loss_of_missing_store(store));
    VARVE_TRY(plan_repeats(store, plan, backup));
  } else if (store.traits().holds_jobs &&
             !model::has_effect(plan.report.consequences, "jobs_may_vanish") &&
             has_lost_records(store.format, store.files.inner(), store.path, backup, store.open) ==
                 true) {
    plan.add_harm(loss_of_rolled_back_queue());  // the restore has compared only two intact queues
  }
  plan.report.backups_used.clear();
  plan.use_backup(backup);
  return true;
}

Result<void> add_side_effects(const RepairSubject& store, RepairPlan& plan) {
  VARVE_TRY(plan_rewinds(store, plan));
  state_warnings(plan);
  plan_for_other_files(store, plan);
  plan_settings_after_restore(store, plan);
  VARVE_TRY(name_lacking_settings(store, plan));
  VARVE_ASSIGN(const model::StoreHistory history,
               model::read_history(store.format.descriptor().entries, store.files,
                                   model::absolute_origin(store.files, store.path)));
  VARVE_TRY(warn_of_backups(store, history, plan));
  warn_of_damaged_journal(history, plan);
  name_unreadable_files(store, plan);
  return {};
}

void finish_plan(const RepairSubject& store, RepairPlan& plan) {
  RepairReport& report = plan.report;
  report.path = store.name;
  report.format = store.format.name();
  report.backups_found = store.backups.size();
  std::ranges::move(plan.passed_over, std::back_inserter(report.consequences));
  if (report.steps.empty()) {
    return;
  }
  if (report.method == RepairMethod::none) {  // only its consumers need the repair
    report.method = RepairMethod::recover;
    report.verdict = Verdict::damaged;
  }
  if (store.is_entered && report.method != RepairMethod::recover) {
    report.consequences.push_back(model::consequence_of(
        "follow_up", Bound::exact, 1,
        "your working directory will be in the original; enter " + store.path + " again"));
  }
  std::ranges::stable_sort(report.consequences, std::greater(), &Consequence::harm);
  report.needs.harm = report.needs.harm || report.harm() != Harm::none;
  report.command = command_for(store.name, store.request);
  report.command += report.needs.harm ? " --yes" : "";
  report.command += report.needs.discard_newer ? " --discard-newer" : "";
  report.command += report.needs.unproven ? " --accept-unproven" : "";
}

}  // namespace varve::store
