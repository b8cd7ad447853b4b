// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/store_repair.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/words.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "model/descriptor.hpp"
#include "store/backup/placement.hpp"
#include "store/repair/chosen_repair.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/store_condition.hpp"
#include "store/repair/way_search.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;

bool has_consent(const RepairSubject& store, RepairPlan& plan) {
  plan.report.outcome = RepairOutcome::planned;
  if (!store.request.consent.covers(plan.report.needs)) {
    return store.request.confirm && store.request.confirm(plan.report);
  }
  if (store.request.announce) {
    store.request.announce(plan.report);
  }
  return true;
}

// A further repair after a restore, which asks nobody. If it fails, check_result() reports the
// fault.
void repair_again_if(const RepairSubject& store, const std::string& backups,
                     const std::function<bool(const RepairReport&)>& is_accepted) {
  RepairRequest rest = store.request;
  rest.backups = backups;
  rest.consent = {};
  rest.announce = nullptr;
  rest.confirm = [&is_accepted](const RepairReport& plan) {
    return !plan.needs.discard_newer && !plan.needs.unproven && is_accepted(plan);
  };
  std::ignore = repair_store(store.formats, store.format, store.files, store.path, rest);
}

// Whether each harm of the plan has one of these codes, and none is a counted loss of records.
bool harms_only_by(const RepairReport& plan, std::string_view codes) {
  return std::ranges::all_of(plan.consequences, [codes](const Consequence& one) {
    return one.harm == Harm::none ||
           (base::lists_word(codes, one.code) && (one.code != "records_lost" || one.count == 0));
  });
}

// A backup verifies although it ends as after a crash, or has a document's invalid header. The
// restore has already given up whatever may have followed that end, so no new consent is needed.
void finish_restored_store(const RepairSubject& store, bool fills_settings) {
  const auto found = examine_store(store.format, store.files, store.path, store.open, true);
  if (!found || (found->verdict == Verdict::clean && found->warnings.empty() && !fills_settings)) {
    return;
  }
  repair_again_if(store, {}, [](const RepairReport& plan) {
    return plan.verdict == Verdict::torn ||
           harms_only_by(
               plan, "records_lost end_unproven end_lost start_lost nothing_kept changes_undone");
  });
  // The backup may also have a damaged side file, which an older one can supply without harm.
  // Its gaps may return, because the restore has given up the store's own list anyway.
  if (!found->warnings.empty() || fills_settings) {
    repair_again_if(store, store.request.backups, [fills_settings](const RepairReport& plan) {
      const std::string codes = "gaps_return gap_bounds_lost newer_gaps_lost";
      return harms_only_by(plan, fills_settings ? codes + " policy_changes" : codes);
    });
  }
}

// Another backup may provably continue the restored archive: a newer one that cannot be restored,
// or one from before a lost end. The restore has given up those rows and all later ones, so taking
// them needs no new consent.
void extend_restored_archive(const RepairSubject& store, const RepairReport& restored) {
  if (restored.method != RepairMethod::restore || !store.format.descriptor().log.sparse ||
      store.backups.size() == 1) {
    return;
  }
  repair_again_if(store, store.request.backups, [](const RepairReport& plan) {
    return plan.method == RepairMethod::fill && harms_only_by(plan, "records_lost end_lost");
  });
}

Result<void> carry_out(RepairSubject& store, RepairPlan& plan) {
  if (plan.report.method == RepairMethod::recover) {
    // A recovery takes the writer's lock, and refuses a store that is more than torn by then.
    store.held.reset();
    if (!plan.only_rewinds) {
      VARVE_TRY(store.format.recover(store.files, store.path, store.write_request(false)));
    }
  } else if (plan.report.method == RepairMethod::restore) {
    const auto* const salvage = plan.backup_trial ? &*plan.backup_trial : nullptr;
    VARVE_ASSIGN(const Restored done,
                 store.restore_from(plan.report.backups_used.front(), salvage, false));
    plan.report.original = done.original;
  } else if (store.held && plan.trial) {
    VARVE_ASSIGN(const model::SalvagedInPlace done, store.held->replace(*plan.trial));
    plan.report.original = done.original;
    plan.report.lost_and_found = done.report.lost_and_found;
    // A failing disk may have lost more sectors since the plan was made.
    for (const Consequence& one : done.report.consequences) {
      if (one.code == "unreadable_bytes" && !has_code(plan.report.consequences, one.code)) {
        plan.report.consequences.insert(plan.report.consequences.begin(), one);
      } else if (one.code == "note_unwritten") {
        plan.report.consequences.push_back(one);
      }
    }
  }
  store.held.reset();
  if (plan.report.method == RepairMethod::restore) {
    finish_restored_store(store, plan.fills_settings);
  }
  extend_restored_archive(store, plan.report);
  if (!plan.lost_consumers.empty()) {
    VARVE_ASSIGN(const auto root, store.files.open_directory(store.path));
    VARVE_TRY(store.format.descriptor().intent->keep(*root, plan.lost_consumers));
  }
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

// Each method has read back what it wrote. This adds the files around the log, in their place.
Result<void> check_result(const RepairSubject& store, RepairPlan& plan) {
  auto found = examine_store(store.format, store.files, store.path, store.open, true);
  if (!found) {
    found.error().message.insert(0, "the store was repaired, but could not be checked: ");
  }
  VARVE_TRY(found);
  if (found->verdict != Verdict::clean && !has_code(plan.report.consequences, "fault_remains")) {
    plan.report.consequences.push_back(
        {"fault_remains", Harm::delayed, Bound::exact, 1,
         "a fault remains: " + found->first_error.value_or(Finding()).message});
  }
  // The damage may have kept the plan from comparing the store with its backups.
  if (plan.report.harm() < Harm::lost) {
    if (const StoreBackup* const backup = store.backup_with_more_than_store_on(store.files)) {
      plan.report.consequences.insert(plan.report.consequences.begin(),
                                      loss_shown_by(backup->path));
      // Pruning must keep that backup even after a drop has hidden the loss.
      if (!plan.report.original.empty() &&
          !model::withdraw_lossless_note(store.files, store.path)) {
        plan.report.consequences.front().message += "; rename that backup to keep it";
      }
    }
  }
  return {};
}

// So that the store stays healthy after its original is deleted.
void note_accepted_loss(const RepairSubject& store, const RepairPlan& plan) {
  const model::FormatDescriptor& rules = store.format.descriptor();
  // To name one backup is the way to overrule a review.
  const bool has_reviewed = !store.backups.empty() && !rules.entries.empty() && !rules.log.sparse &&
                            !is_backup_or_its_store(store.files, store.request.backups);
  const BackupReview review{store.request.backups, store.open};
  if (plan.report.method == RepairMethod::restore ||
      (has_reviewed && is_placement_noted(store.format, store.files, store.path)) ||
      has_code(plan.report.consequences, "backup_has_more") ||
      (!plan.report.original.empty() &&
       !model::is_made_by_lossless_repair(store.files, store.path))) {
    note_placement(store.format, store.files, store.path, has_reviewed ? &review : nullptr);
  }
}

}  // namespace

Result<RepairReport> repair_store(std::span<const Format* const> formats, const Format& format,
                                  io::FileSystem& files, const std::string& path,
                                  const RepairRequest& request) {
  RepairSubject store{formats,
                      format,
                      files,
                      request,
                      {request.threads, request.max_memory_bytes, request.options}};
  VARVE_TRY(store.hold(path));
  // A swap moves the working directory along with the original.
  const std::string name = io::split_path(path).name;
  const bool is_entered = name == "." || name == "..";
  RepairPlan plan;
  RepairReport& report = plan.report;
  report.path = is_entered ? store.path : path;
  report.format = format.name();
  if (!request.backups.empty()) {
    VARVE_ASSIGN(RepairBackups found,
                 backups_for_repair(format, files, store.path, request.backups, store.open));
    store.backups = std::move(found.all);
    store.are_backups_doubtful = found.is_doubtful;
    plan.passed_over = std::move(found.passed_over);
    report.backups_found = store.backups.size();
  }
  VARVE_TRY(find_way(store, plan));
  VARVE_TRY(add_side_effects(store, plan));
  if (report.method == RepairMethod::none) {
    return std::move(report);
  }
  if (is_entered && report.method != RepairMethod::recover) {
    report.consequences.push_back(
        {"follow_up", Harm::none, Bound::exact, 1,
         "your working directory will be in the original; enter " + store.path + " again"});
  }
  finish_plan(store, plan);
  if (request.dry_run) {
    report.outcome = RepairOutcome::planned;
  } else if (!has_consent(store, plan)) {
    report.outcome = RepairOutcome::needs_consent;
  } else {
    VARVE_TRY(carry_out(store, plan));
    VARVE_TRY(check_result(store, plan));
    note_accepted_loss(store, plan);
    report.outcome = RepairOutcome::repaired;
  }
  return std::move(report);
}

}  // namespace varve::store
