// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/store_repair.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/format.hpp"
#include "model/newer_data.hpp"
#include "store/repair/backup_warnings.hpp"
#include "store/repair/evidence.hpp"
#include "store/repair/execute.hpp"
#include "store/repair/joined_jobs.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/restore_count.hpp"

namespace varve::store {

namespace {

// `saved_in` is set if only that backup shows the data.
std::unexpected<Error> refuse_for_newer_data(const RepairSubject& store,
                                             const std::string& saved_in) {
  auto refusal = model::refuse_newer_data(store.name);
  if (!saved_in.empty()) {
    refusal.error().message = base::format(
        "nothing was changed, because the store may have lost data of a later release, which {} "
        "has and this build cannot fill; {}",
        saved_in, model::k_newer_data_advice);
  }
  const StoreBackup* const newest = store.newest_good_backup();
  refusal.error().message +=
      "; to go back to a backup instead, and give up all that is newer, run `" +
      restore_command(store.name, store.request, newest != nullptr ? newest->path : "BACKUP") + '`';
  return refusal;
}

std::unexpected<Error> refuse_for_absent_key(const RepairSubject& store) {
  const model::OutsideKey& key = store.format.descriptor().outside_key;
  return fail(ErrorCode::unsupported, "repair",
              base::format("nothing was changed: the checksums match, but the store has no {}; "
                           "pass --{} if that key is kept elsewhere, and otherwise {}",
                           key.file, key.option,
                           store.backups.empty() ? "--backups DIR" : "copy it from a backup"),
              store.name);
}

std::unexpected<Error> refuse(const RepairSubject& store, const Evidence& found, Refusal refusal) {
  const auto damaged = [&store](const std::string& message) {
    return fail(ErrorCode::damaged, "repair", message, store.name);
  };
  std::string choice =
      "To accept the store as it is, take its next backup, and rename or delete any older one that "
      "it warns of. To go back to the backup, run `" +
      restore_command(store.name, store.request, found.other_backup) + '`';
  const auto other = std::ranges::find(store.backups, found.other_backup, &StoreBackup::path);
  if (refusal == Refusal::replaced || refusal == Refusal::diverged) {
    if (const auto command = command_to_join_jobs(store, found.other_backup)) {
      choice.insert(0, "To keep the jobs of both, run `" + *command + "`. ");
    }
  }
  if (const auto* const rival = other != store.backups.end() ? rival_of(store, *other) : nullptr) {
    choice += ". But " + two_stores_warning(rival->path);
  }
  switch (refusal) {
    case Refusal::newer_data:
      return refuse_for_newer_data(store, found.newer_backup);
    case Refusal::absent_key:
      return refuse_for_absent_key(store);
    case Refusal::unknown_verdict:
      return fail(ErrorCode::unsupported, "repair",
                  "the store is not repaired, because this build cannot determine whether it is "
                  "intact; `varve verify` names the version, key or limit that is needed",
                  store.path);
    case Refusal::foreign_backups:
      return refuse_foreign_backups(store.name, store.request.backups);
    case Refusal::replaced:
      return damaged(
          "the store verifies, but it was created again, replaced or salvaged after its last "
          "backup, and lacks records of that backup. " +
          choice);
    case Refusal::diverged:
      return damaged("the store verifies, but has lost records of " + found.other_backup +
                     ", and has newer ones in their place; nothing was changed. Keep that backup, "
                     "which has them. " +
                     choice);
    case Refusal::hopeless:
    case Refusal::none:
      break;
  }
  std::string why = found.obstacle
                        ? found.obstacle->message
                        : "every salvage may give wrong values, or a store that does not open";
  if (store.backups.empty()) {
    why += "; pass --backups DIR if you have any";
    if (!found.obstacle) {
      why += ", or see `varve salvage --help` for a copy whose values you must check yourself";
    }
  } else if (!store.request.restore.empty()) {
    why += "; name another backup, or save this one's intact records with `varve salvage`";
  } else if (found.other_backup.empty()) {
    why +=
        "; none of the backups can be restored, unless you pass --restore BACKUP for one that was "
        "made from another path";
  } else {
    why +=
        "; the only backups left are of a history that a restore has abandoned. To return to it, "
        "run `" +
        restore_command(store.name, store.request, found.other_backup) + '`';
  }
  return damaged("the store cannot be repaired, and is unchanged: " + why);
}

// No salvage is tried for a backup that the operator has named. An unreadable store must not stop
// its restore, so the errors of this comparison are not watched.
void add_changes_since_named_backup(const RepairSubject& store, RepairPlan& plan) {
  if (store.request.restore.empty() || plan.report.method != RepairMethod::restore ||
      !store.traits().counts_entries || !store.held) {
    return;
  }
  if (auto undone =
          changes_undone_by_restore(store.format, store.files.inner(), store.path,
                                    store.salvage_request({}), plan.report.backups_used.front())) {
    plan.add_harm(*std::move(undone));
  }
}

bool has_consent(const RepairRequest& request, const RepairReport& plan) {
  if (!request.consent.covers(plan.needs)) {
    return request.confirm && request.confirm(plan);
  }
  if (request.announce) {
    request.announce(plan);
  }
  return true;
}

}  // namespace

Result<RepairPlan> plan_repair(RepairSubject& store, const std::string& path) {
  VARVE_TRY(store.hold(path));
  VARVE_ASSIGN(Evidence evidence, gather(store));
  Decision decision = decide(evidence.situation);
  if (decision.refusal != Refusal::none) {
    return refuse(store, evidence, decision.refusal);
  }
  evidence.candidate.report.steps = std::move(decision.steps);
  evidence.candidate.report.verdict = evidence.situation.verdict;
  add_changes_since_named_backup(store, evidence.candidate);
  finish_plan(store, evidence.candidate);
  for (const StoreBackup& backup : store.backups) {  // it may not be among the newest
    if (std::ranges::contains(evidence.candidate.report.backups_used, backup.path)) {
      store.pins.pin(backup.place);
    }
  }
  return std::move(evidence.candidate);
}

Result<RepairReport> repair_store(std::span<const Format* const> formats, const Format& format,
                                  ErrorWatch& files, const std::string& path,
                                  const RepairRequest& request) {
  RepairSubject store{formats, format, files, request};
  VARVE_ASSIGN(RepairPlan plan, plan_repair(store, path));
  RepairReport& report = plan.report;
  if (report.steps.empty()) {
    return std::move(report);
  }
  report.outcome = RepairOutcome::planned;
  if (request.dry_run) {
    return std::move(report);
  }
  if (!has_consent(request, report)) {
    report.outcome = RepairOutcome::needs_consent;
    return std::move(report);
  }
  VARVE_TRY(execute(store, plan));
  report.outcome = RepairOutcome::repaired;
  return std::move(report);
}

}  // namespace varve::store
