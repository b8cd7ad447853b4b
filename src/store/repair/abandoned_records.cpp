// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/abandoned_records.hpp"

#include <algorithm>
#include <cstdint>

#include "engine/fill/fill.hpp"
#include "model/descriptor.hpp"
#include "store/backup/placement.hpp"

namespace varve::store {

namespace {

std::uint64_t last_kept_seq(const SalvageReport& report) {
  std::uint64_t last = 0;
  for (const SalvageRange& range : report.ranges) {
    if (range.fate == Fate::kept) {
      last = std::max(last, range.last_seq.value_or(0));
    }
  }
  return last;
}

}  // namespace

bool reopens_abandoned_end(const RepairSubject& store, const model::SalvageTrial& trial) {
  const StoreBackup* const newest = store.newest_good_backup();
  return store.format.descriptor().log.sparse && newest != nullptr && !newest->replaced_since &&
         trial.source->outcome().verdict == Verdict::clean &&
         has_code(trial.report.consequences, "end_lost") &&
         std::ranges::any_of(store.backups, &StoreBackup::replaced_since) &&
         !store.lacks_records_of(*newest, store.files);
}

bool offers_abandoned_rows(const RepairSubject& store, const RepairWay& way,
                           const RepairWay& proven) {
  if (!store.format.descriptor().log.sparse || !way.trial || !proven.trial ||
      has_code(proven.consequences, "start_lost")) {
    return false;
  }
  const bool extends_end = last_kept_seq(way.trial->report) > last_kept_seq(proven.trial->report);
  return std::ranges::none_of(store.backups, [&](const StoreBackup& backup) {
    return std::ranges::count(way.trial->source->outcome().used_copies, backup.path) != 0 &&
           (!backup.replaced_since || (extends_end && &backup == &store.backups.front()));
  });
}

bool undoes_accepted_replacement(const RepairSubject& store, const RepairWay& way) {
  const StoreBackup* const newest = store.newest_good_backup();
  if (!way.trial || newest == nullptr || newest->replaced_since) {
    return false;
  }
  const auto& used = way.trial->source->outcome().used_copies;
  return std::ranges::all_of(store.backups,
                             [&](const StoreBackup& backup) {
                               return std::ranges::count(used, backup.path) == 0 ||
                                      is_replaced_from_outside(store.format, store.files,
                                                               store.path, backup);
                             }) &&
         !store.lacks_records_of(*newest, store.files);
}

const StoreBackup* backup_with_abandoned_end(const RepairSubject& store, const RepairWay& way) {
  const model::FormatDescriptor& rules = store.format.descriptor();
  const StoreBackup* const newest = store.newest_good_backup();
  if (rules.entries.empty() || rules.log.sparse || !way.trial) {
    return nullptr;
  }
  const auto used = std::ranges::find_first_of(
      store.backups, way.trial->source->outcome().used_copies, {}, &StoreBackup::path);
  if (used == store.backups.end() || !used->replaced_since) {
    return nullptr;
  }
  const bool is_abandoned = newest != nullptr && !newest->replaced_since
                                ? !store.lacks_records_of(*newest, store.files)
                                : is_review_noted(store.format, store.files, store.path,
                                                  {store.request.backups, store.open});
  return is_abandoned ? &*used : nullptr;
}

Consequence abandoned_records_in(const StoreBackup& backup) {
  return {"backup_has_more", model::Harm::none, model::Bound::at_least, 0,
          backup.path +
              " has records that an earlier repair or restore gave up; to take them, "
              "pass that backup alone as --backups"};
}

}  // namespace varve::store
