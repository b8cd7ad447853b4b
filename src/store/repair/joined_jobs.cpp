// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/joined_jobs.hpp"

#include <utility>

#include "engine/fill/fill.hpp"
#include "model/effect.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/repair/repair_backups.hpp"

namespace varve::store {

namespace {

Result<model::SalvageTrial> try_joining(const RepairSubject& store, const std::string& backup) {
  SalvageRequest request = store.salvage_request({});
  request.options[k_jobs_from_option] = backup;
  request.options.erase(model::k_skip_unreadable_option);  // both must be intact
  VARVE_ASSIGN(auto source,
               model::SalvageSource::open(store.format, store.files, store.path, request));
  VARVE_ASSIGN(auto trial,
               model::try_salvage(store.format, std::move(source), std::move(request), nullptr));
  if (trial.report.verdict != Verdict::clean) {
    return fail(ErrorCode::damaged, "repair",
                "the queue is not intact; repair it without --jobs-from first", store.name);
  }
  return trial;
}

bool changes_jobs(const model::SalvageTrial& trial) {
  return model::has_effect(trial.report.consequences, "jobs_recovered") ||
         model::has_effect(trial.report.consequences, "jobs_held");
}

}  // namespace

Result<void> plan_joined_jobs(RepairSubject& store, RepairPlan& plan) {
  if (!store.request.restore.empty()) {
    return fail(ErrorCode::invalid_argument, "usage", "give either --restore or --jobs-from");
  }
  const std::string& named = store.request.options.at(k_jobs_from_option);
  const std::string copy = store_path(store.files, named);
  if (store.format.detect(store.files, copy) == Confidence::none) {
    return fail(ErrorCode::not_a_store, "repair",
                "there is no queue here; --jobs-from takes one backup, and not a directory of them",
                named);
  }
  VARVE_ASSIGN(StoreBackup backup, backup_at(store.format, store.files, store.path, copy));
  store.pins.pin(backup.place);
  store.backups = {std::move(backup)};
  VARVE_ASSIGN(model::SalvageTrial trial, try_joining(store, copy));
  // They also name what no repair takes, so they matter even if no job changes.
  plan.report.consequences = trial.report.consequences;
  if (!changes_jobs(trial)) {
    return {};
  }
  plan.joins_jobs = true;
  plan.report.consequences.push_back(loss_of_rolled_back_queue());
  plan.report.method = RepairMethod::fill;
  plan.report.needs.harm = true;
  plan.trial = std::move(trial);
  plan.use_backup(store.backups.front());
  if (!store.backups.front().is_of_this_path) {
    plan.passed_over.push_back(model::consequence_of(
        "follow_up", model::Bound::exact, 1,
        "the backup was made from another path, so it may be of another queue; never run both"));
  }
  return {};
}

std::optional<std::string> command_to_join_jobs(const RepairSubject& store,
                                                const std::string& backup) {
  if (!store.traits().holds_jobs) {
    return std::nullopt;
  }
  const auto restore =
      model::restore_consequences(store.format, store.files, backup, store.path, true);
  if (!model::has_effect(restore, "jobs_vanish") &&
      !model::has_effect(restore, "ended_jobs_vanish")) {
    return std::nullopt;
  }
  if (!store.files.unreadable_files().empty()) {
    return std::nullopt;  // the jobs that could not be read only seem to vanish
  }
  // The store's watch has noted an error of the system, which stops the repair.
  if (const auto trial = try_joining(store, backup); !trial || !changes_jobs(*trial)) {
    return std::nullopt;
  }
  RepairRequest request = store.request;
  request.backups.clear();
  request.options[k_jobs_from_option] = backup;
  return command_for(store.name, request) + " --yes";
}

}  // namespace varve::store
