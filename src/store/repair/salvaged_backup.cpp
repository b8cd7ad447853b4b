// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/salvaged_backup.hpp"

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>

#include "base/assert.hpp"
#include "engine/fill/fill.hpp"
#include "engine/salvage_context.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "model/newer_data.hpp"
#include "store/repair/repair_ways.hpp"

namespace varve::store {

namespace {

using model::Bound;

Result<std::optional<model::SalvageTrial>> best_salvage_of_backup(const RepairSubject& store,
                                                                  const StoreBackup& backup) {
  const auto index = static_cast<std::size_t>(&backup - store.backups.data());
  VARVE_ASSERT(index < store.backups.size());
  const auto older = std::span(store.backups).subspan(index + 1);
  SalvageRequest request = store.salvage_request(older);
  if (store.traits().holds_jobs) {
    request.options.emplace(k_hold_option, "1");
  }
  VARVE_ASSIGN(auto source,
               model::SalvageSource::open(store.format, store.files, backup.path, request));
  VARVE_ASSIGN(auto first, model::try_salvage(store.format, std::move(source), request, nullptr));
  VARVE_ASSIGN(const model::OtherReading* const required,
               model::required_reading(store.format, store.files, backup.path, request,
                                       first.faults.reading));
  if (required != nullptr || first.report.verdict == Verdict::unknown ||
      first.faults.has_newer_data || is_clean_by_itself(first)) {
    return std::nullopt;
  }
  RepairWays ways(store.format, store.files, backup.path, request, std::move(first),
                  UnfinishedEnd::is_unknown);
  VARVE_TRY(ways.failure());
  if (const auto next = std::ranges::find(older, true, &StoreBackup::verified);
      next != older.end()) {
    ways.weigh_restore(next->path);
  }
  const model::RepairChoice choice = ways.choice();
  const RepairWay& way = ways.all()[choice.index];
  if (!choice.is_recommended || !way.trial || way.facts.is_unproven || way.facts.keeps_nothing ||
      way.trial->faults.of_key || !way.trial->faults.beyond_salvage.empty()) {
    return std::nullopt;
  }
  return way.trial;
}

}  // namespace

Result<std::optional<SalvagedBackup>> salvage_backup(const RepairSubject& store,
                                                     const StoreBackup& backup) {
  auto best = best_salvage_of_backup(store, backup);
  if (!best && (shows_broken_store(best.error()) || model::is_unreadable(best.error()) ||
                model::is_newer_data(best.error()))) {
    return std::nullopt;
  }
  VARVE_ASSIGN(auto trial, std::move(best));
  if (!trial) {
    return std::nullopt;
  }
  const bool is_exact = trial->source->is_copied_exactly();
  if (!is_exact && store.traits().holds_jobs) {
    // Any job may have run after the backup, as after a lost end.
    model::change_context(trial->request).lost_end_bytes = 0;
    VARVE_ASSIGN(trial, model::try_salvage(store.format, trial->source, trial->request, nullptr));
  }
  std::vector<Consequence> consequences = trial->report.consequences;
  VARVE_ASSIGN(const auto filled, trial->source->filled_files());
  for (Consequence& one :
       model::restore_consequences(store.format, *filled, backup.path, "", true)) {
    // Where both have a count, only the salvage has read past the damage.
    if (!model::is_effect(one, "backup_torn") &&
        std::ranges::count(consequences, one.code, &Consequence::code) == 0) {
      consequences.push_back(std::move(one));
    }
  }
  consequences.push_back(model::consequence_of(
      "backup_damaged", Bound::exact, 1,
      backup.path + (is_exact ? " is damaged, but older backups have those bytes"
                              : " is damaged, so only its intact part is restored")));
  return SalvagedBackup{*std::move(trial), std::move(consequences)};
}

}  // namespace varve::store
