// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/execute.hpp"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/ensure.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/fill/survey.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "model/lost_consumer.hpp"
#include "model/newer_data.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/store_condition.hpp"
#include "store/repair/store_repair.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;
using model::StoreEvent;

// A restore has given up whatever followed its backup's end, and the store's own list of gaps. So
// the steps after it need no new consent for these.
constexpr model::Effect k_given_up_by_restore[] = {
    "end_unproven",   "end_lost",    "start_lost",      "nothing_kept",
    "changes_undone", "gaps_return", "gap_bounds_lost", "newer_gaps_lost"};

bool is_covered_by_restore(const RepairReport& further, const RepairPlan& restore) {
  const auto is_covered = [&restore](const Consequence& one) {
    return one.harm == Harm::none || (model::is_effect(one, "records_lost") && one.count == 0) ||
           (model::is_effect(one, "policy_changes") && restore.fills_settings) ||
           std::ranges::any_of(k_given_up_by_restore, [&one](model::Effect effect) {
             return model::is_effect(one, effect);
           });
  };
  return further.method != RepairMethod::restore && !further.needs.discard_newer &&
         !further.needs.unproven &&
         (further.verdict == Verdict::torn ||
          std::ranges::all_of(further.consequences, is_covered));
}

// The damage may have kept the plan from comparing the store with its backups.
bool shows_unplanned_loss(const RepairSubject& store, const std::string& result,
                          RepairReport& report) {
  if (report.harm() >= Harm::lost) {
    return false;
  }
  std::vector<StoreBackup> backups = store.backups;
  for (StoreBackup& backup : backups) {
    backup.changes.has_lossless_salvage |= result != store.path;
  }
  std::vector<Consequence> ignored;
  const StoreBackup* const fuller =
      backup_with_lost_records(store.format, store.files, result, backups, store.open, ignored)
          .value_or(nullptr);
  if (fuller != nullptr) {
    report.consequences.insert(report.consequences.begin(), loss_shown_by(fuller->path));
  }
  return fuller != nullptr;
}

// The backup of which the salvaged store has every record, or null. Its last record vouches for the
// others if nothing is missing before the store's end, or if the store lists what is.
const StoreBackup* backup_taken_whole(const RepairSubject& store, const RepairPlan& plan,
                                      const std::string& staged) {
  const SalvageReport& salvage = plan.trial->report;
  const bool lists_gaps = store.traits().lists_gaps;
  const auto used =
      std::ranges::find_first_of(store.backups, plan.report.backups_used, {}, &StoreBackup::path);
  const StoreBackup* const newest = used != store.backups.end() ? &*used
                                    : lists_gaps                ? store.newest_good_backup()
                                                                : nullptr;
  const bool has_loss =
      salvage.lost.bytes + salvage.set_aside.records + salvage.unknown_records != 0;
  if (newest == nullptr || !newest->verified || newest->id == 0 || store.traits().counts_entries ||
      plan.trial->source->outcome().untaken_records != 0 || (has_loss && !lists_gaps)) {
    return nullptr;
  }
  const auto found =
      compare_copies(store.format, store.files, newest->path, staged, store.open, {});
  return found == model::Succession::contained ? newest : nullptr;
}

// Records the operator's consent, so that no later repair offers the same records again.
Result<void> record_consent(const RepairSubject& store, const std::string& staged,
                            StoreEvent& event) {
  if (event.loss != StoreEvent::Loss::none && event.kind != StoreEvent::Kind::rollback) {
    event.considers_all = store.follows_restore;
    for (const StoreBackup& backup : store.backups) {
      if (backup.id != 0) {
        event.considered.push_back(backup.id);
      }
    }
    if (event.considers_all || !event.considered.empty()) {
      event.end = store.end_of_log(staged);
    }
  }
  return store.files.check();  // the new store must not rest on a failed read either
}

// The joined queue has all that the store had, so it can lack only schedules of the backup, and
// jobs whose ids it uses itself. The operator has given those up.
Result<void> record_joining(const RepairSubject& store, const std::string& staged,
                            StoreEvent& event) {
  const StoreBackup& backup = store.backups.front();
  const auto found = compare_copies(store.format, store.files, backup.path, staged, store.open,
                                    {.replaced = true});
  const bool has_all = found && *found != model::Succession::lost;
  event.loss = has_all ? StoreEvent::Loss::none : StoreEvent::Loss::unknown;
  event.base = backup.id;
  if (backup.id != 0) {
    event.considered = {backup.id};
  }
  return store.files.check();
}

Result<void> replace_by_salvage(RepairSubject& store, RepairPlan& plan) {
  VARVE_ENSURE(store.held && plan.trial);
  RepairReport& report = plan.report;
  const auto describe = [&](const std::string& staged, StoreEvent& event) {
    if (plan.joins_jobs) {
      return record_joining(store, staged, event);
    }
    // The plan may know of a loss that the salvage does not.
    if (shows_unplanned_loss(store, staged, report) || report.harm() >= Harm::lost) {
      event.loss = StoreEvent::Loss::unknown;
    }
    if (const StoreBackup* const whole = event.loss != StoreEvent::Loss::none
                                             ? backup_taken_whole(store, plan, staged)
                                             : nullptr) {
      event.loss = StoreEvent::Loss::after_base;
      event.base = whole->id;
    }
    return record_consent(store, staged, event);
  };
  VARVE_ASSIGN(const model::SalvagedInPlace done, store.held->replace(*plan.trial, describe));
  report.original = done.original;
  report.lost_and_found = done.report.lost_and_found;
  // A failing disk may have lost more sectors since the plan was made.
  if (const Consequence* const more =
          model::find_effect(done.report.consequences, "unreadable_bytes");
      more != nullptr && !model::has_effect(report.consequences, "unreadable_bytes")) {
    report.consequences.insert(report.consequences.begin(), *more);
  }
  return {};
}

Result<void> replace_by_backup(RepairSubject& store, RepairPlan& plan) {
  RestoreRequest restoring = store.restore_request(plan.report.backups_used.front(), false);
  restoring.salvage = plan.backup_trial ? &*plan.backup_trial : nullptr;
  restoring.describe = [&store](const std::string& staged, StoreEvent& event) {
    if (store.request.restore.empty()) {
      event.kind = StoreEvent::Kind::restore;
    }
    return record_consent(store, staged, event);
  };
  VARVE_ASSIGN(const Restored done, restore(store.formats, store.files, restoring));
  plan.report.original = done.original;
  return {};
}

Result<void> run_steps(RepairSubject& store, RepairPlan& plan);

// What a restored store needs is known only once it exists. If the restore does not cover that, the
// store stays as it is, and check_result() reports any fault.
Result<void> repair_restored(const RepairSubject& restored, const RepairPlan& restore,
                             const std::string& backups) {
  RepairRequest request = restored.request;
  request.backups = backups;
  request.restore.clear();
  RepairSubject store{restored.formats, restored.format, restored.files, request};
  store.follows_restore = true;
  Result<void> done = [&]() -> Result<void> {
    VARVE_ASSIGN(RepairPlan plan, plan_repair(store, restored.path));
    if (!is_covered_by_restore(plan.report, restore)) {
      return {};
    }
    return run_steps(store, plan);
  }();
  if (!done && model::stops_the_fill(done.error())) {
    done.error().message.insert(0, "the backup is restored, but needs another repair: ");
    return done;
  }
  return {};
}

Result<void> register_consumers(const RepairSubject& store, const RepairPlan& plan) {
  if (plan.places_from.empty()) {
    VARVE_ASSIGN(const auto root, store.files.open_directory(store.path));
    return store.format.descriptor().intent->keep(*root, plan.lost_consumers);
  }
  for (const model::IntentChange& lost : plan.lost_consumers) {
    WriteRequest request = store.write_request(false);
    request.options.emplace(model::k_rewind_consumer_option, lost.name);
    request.options.emplace(model::k_place_from_option, plan.places_from);
    VARVE_TRY(store.format.recover(store.files, store.path, request));
  }
  return {};
}

Result<void> rewind_consumers(const RepairSubject& store, const RepairPlan& plan) {
  for (const model::LostPlace& place : plan.rewinds) {
    WriteRequest rewind = store.write_request(false);
    rewind.options.emplace(place.rewind_option, place.consumer);
    auto rewound = store.format.recover(store.files, store.path, rewind);
    if (!rewound) {
      rewound.error().message.insert(0, "the log is repaired, but its consumer is not: ");
    }
    VARVE_TRY(rewound);
  }
  return {};
}

Result<void> run_step(RepairSubject& store, RepairPlan& plan, RepairStep step) {
  if (step != RepairStep::fill && step != RepairStep::salvage && step != RepairStep::restore) {
    store.held.reset();  // the others take the writer's lock themselves
  }
  switch (step) {
    case RepairStep::recover:  // it refuses a store that is more than torn by now
      VARVE_TRY(store.format.recover(store.files, store.path, store.write_request(false)));
      shows_unplanned_loss(store, store.path, plan.report);
      return {};
    case RepairStep::fill:
    case RepairStep::salvage:
      return replace_by_salvage(store, plan);
    case RepairStep::restore:
      return replace_by_backup(store, plan);
    case RepairStep::finish_restored:
      return repair_restored(store, plan, {});
    case RepairStep::fill_restored:
      return repair_restored(store, plan, store.request.backups);
    case RepairStep::register_consumers:
      return register_consumers(store, plan);
    case RepairStep::rewind_consumers:
      break;
  }
  return rewind_consumers(store, plan);
}

Result<void> run_steps(RepairSubject& store, RepairPlan& plan) {
  for (const RepairStep step : plan.report.steps) {
    VARVE_TRY(run_step(store, plan, step));
  }
  return {};
}

// A backup that the operator names is copied as it is, and its catalogue vouches for any damage.
bool has_restored_unverified(const RepairSubject& store, const RepairReport& report) {
  return !store.request.restore.empty() && !report.backups_used.empty() &&
         io::split_path(report.backups_used.front()).parent.ends_with(model::k_unverified_suffix);
}

// Each method has read back what it wrote. This adds the files around the log, in their place.
Result<void> check_result(const RepairSubject& store, RepairReport& report) {
  const bool is_quick = !has_restored_unverified(store, report);
  auto found = examine_store(store.format, store.files, store.path, store.open, is_quick);
  if (const auto watched = store.files.check(); !watched) {
    found = std::unexpected(watched.error());
  }
  if (!found) {
    found.error().message.insert(0, "the store was repaired, but could not be checked: ");
  }
  VARVE_TRY(found);
  if (found->absent_key) {
    report.consequences.push_back(
        model::consequence_of("follow_up", Bound::exact, 1,
                              "the store has no " + found->absent_key->file +
                                  ", so its writer needs that key from elsewhere"));
  }
  // A quick check reads no record. A failed read of the backup only costs this note.
  if (found->has_newer_data ||
      (report.method == RepairMethod::restore &&
       backup_has_newer_data(store.format, store.files.inner(), report.backups_used.front(),
                             store.open, false) == true)) {
    report.consequences.push_back(model::consequence_of(
        "follow_up", Bound::exact, 1,
        "the store has data of a later release; " + std::string(model::k_newer_data_advice)));
  }
  const bool is_only_newer = found->has_newer_data && !found->first_error;
  if (found->verdict != Verdict::clean && !is_only_newer &&
      !model::has_effect(report.consequences, "fault_remains")) {
    report.consequences.push_back(model::consequence_of(
        "fault_remains", Bound::exact, 1,
        "a fault remains: " + found->first_error.value_or(Finding()).message));
  }
  return {};
}

}  // namespace

Result<void> execute(RepairSubject& store, RepairPlan& plan) {
  VARVE_TRY(run_steps(store, plan));
  if (plan.report.method != RepairMethod::recover) {
    VARVE_TRY(
        model::fill_rules_of(store.format).prepare_for_writer(store.files.inner(), store.path));
  }
  store.held.reset();
  return check_result(store, plan.report);
}

}  // namespace varve::store
