// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/torn_newer_queue.hpp"

#include <utility>

#include "engine/fill/fill.hpp"
#include "engine/fill/survey.hpp"
#include "model/consequences.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/opaque_copies.hpp"

namespace varve::store {

Result<bool> is_shorter_than_backup(const RepairSubject& store) {
  const StoreBackup* const newest = store.newest_good_backup();
  if (newest == nullptr) {
    return false;
  }
  VARVE_ASSIGN(const model::Succession found,
               compare_opaque_copies(store.format, store.files, newest->path, store.path,
                                     compare_copies(store.format, store.files, newest->path,
                                                    store.path, store.open, {})));
  return found >= model::Succession::unexplained;
}

Result<bool> plan_torn_newer_queue(const RepairSubject& store, RepairPlan& plan) {
  if (!store.traits().holds_jobs) {
    return false;
  }
  const SalvageRequest request = store.salvage_request({});
  VARVE_ASSIGN(auto source,
               model::SalvageSource::open(store.format, store.files, store.path, request));
  auto trial = model::try_salvage(store.format, std::move(source), request, nullptr);
  if (!trial && model::stops_the_fill(trial.error())) {
    return std::unexpected(trial.error());
  }
  if (!trial || !trial->faults.has_newer_data ||
      !model::drops_only_unfinished_write(trial->report)) {
    return false;
  }
  VARVE_ASSIGN(const bool is_cut, is_shorter_than_backup(store));
  if (is_cut) {  // and not torn by a crash
    return false;
  }
  plan.trial = *std::move(trial);
  plan.report.method = RepairMethod::salvage;
  plan.add_harm(model::consequence_of(
      "end_unproven", model::Bound::at_least, 0,
      "the log ends as after a crash, which loses nothing that was acknowledged; if something else "
      "shortened it, an unknown amount is lost, and jobs may run again, since a queue with data of "
      "a later release cannot be held"));
  return true;
}

}  // namespace varve::store
