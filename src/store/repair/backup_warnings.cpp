// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/backup_warnings.hpp"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "engine/backup/backup_name.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/fill/fill.hpp"
#include "engine/replace/legacy_notes.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"
#include "model/effect.hpp"
#include "model/lost_header_file.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/spared_parts.hpp"
#include "store/repair/joined_jobs.hpp"
#include "store/repair/repair_backups.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;
using model::Succession;
using Cause = model::Changes::Cause;

Result<Succession> compare_with_plan(const RepairSubject& store, const RepairPlan& plan,
                                     const StoreBackup& backup, CopyOccasion occasion = {}) {
  if (!plan.trial || plan.report.method == RepairMethod::recover) {
    return compare_copies(store.format, store.files, backup.path, store.path, store.open, occasion);
  }
  if (!is_comparable(store.format, *plan.trial)) {
    return fail(ErrorCode::damaged, "repair", "damage prevents the comparison", store.path);
  }
  VARVE_ASSIGN(const auto filled, plan.trial->source->filled_files());
  return compare_copies(store.format, *filled, backup.path, store.path, store.open, occasion);
}

std::string way_back_to(const RepairSubject& store, const StoreBackup& backup) {
  if (const auto command = command_to_join_jobs(store, backup.path)) {
    return "to keep the jobs of both, run `" + *command + '`';
  }
  return "to give up all that is newer and return to that backup, run `" +
         restore_command(store.name, store.request, backup.path) + '`';
}

// Whether the store's last event is a salvage whose original is still there.
bool keeps_original(const RepairSubject& store, const model::StoreHistory& history) {
  if (history.events.empty()) {
    return false;
  }
  const std::string suffix =
      ".before-salvage-" + model::time_in_name(history.events.back().time_us);
  const std::string inner =
      model::shelf_of(store.format.descriptor().entries).append(model::k_inner_original_stem);
  return store.files.identity_of(store.path + suffix) ||
         store.files.identity_of(io::join(store.path, inner + suffix));
}

// Names the newest backup with records that the store had lost before, unless the operator has
// given them up. Pruning has marked each such backup whose loss a later one no longer shows.
// An unverified backup may be beyond restoring, so it is named only if no verified one is.
void warn_of_earlier_loss(const RepairSubject& store, const model::StoreHistory& history,
                          RepairPlan& plan) {
  const bool is_healthy = plan.report.method == RepairMethod::none;
  const StoreBackup* const newest = store.newest_good_backup();
  const bool is_backed_up = newest != nullptr && !newest->changes.has_event;  // since its repair
  bool is_first_change = true;
  std::optional<Consequence> warning;
  for (const StoreBackup& backup : store.backups) {
    const model::Changes& changes = backup.changes;
    if (changes.cause == Cause::accepted || changes.is_abandoned) {
      continue;
    }
    // The mark stays until the next backup, even if the store has taken this one whole since.
    const bool was_taken_whole =
        backup.id != 0 && !changes.may_have_lost_records() && !is_backed_up &&
        std::ranges::count(history.events, backup.id, &model::StoreEvent::base) != 0;
    const bool is_held = !was_taken_whole && store.files.identity_of(io::join(
                                                 io::split_path(backup.path).parent, k_hold_name));
    if (!is_held && !(backup.verified && changes.may_have_lost_records() &&
                      std::exchange(is_first_change, false))) {
      continue;
    }
    // A log lists no gap for a salvage's loss, so only the comparison of each record rules one out.
    const bool may_hide_loss =
        changes.has_lossy_event && store.traits().counts_records() && !store.traits().lists_gaps;
    const auto found = compare_with_plan(store, plan, backup, {.replaced = may_hide_loss});
    const Succession least = changes.has_lossy_event ? Succession::renumbered : Succession::lost;
    const bool has_more =
        found && (may_hide_loss ? *found != Succession::contained : *found >= least);
    const bool is_kept_for_consumers =
        !plan.lost_consumers.empty() && backup.path == plan.places_from;  // the plan says so
    const bool is_kept = is_held && is_healthy && !is_kept_for_consumers;
    if (!has_more && !is_kept) {
      continue;
    }
    std::string text = backup.path + (is_kept ? " is kept, because it" : "") +
                       " may have records that the store has lost; ";
    if (is_kept) {
      text += "to accept that, rename or delete " + io::split_path(backup.path).parent + "; ";
    }
    const bool is_unreviewed = changes.cause == Cause::unreviewed;
    if (is_unreviewed && has_more && found != Succession::renumbered &&
        keeps_original(store, history)) {
      text +=
          "if nothing was written since its last repair, put that repair's original back, and "
          "repair it with the backups; otherwise, ";
    }
    if (backup.verified || !warning) {
      constexpr model::Effect k_has_more = "backup_has_more";
      constexpr model::Effect k_earlier_loss = "earlier_loss";
      warning = model::consequence_of(is_kept && !is_unreviewed ? k_has_more : k_earlier_loss,
                                      Bound::at_least, 0, text + way_back_to(store, backup));
      warning->harm = Harm::none;  // it is not this repair that loses them
    }
    if (backup.verified) {
      break;
    }
  }
  if (warning) {
    plan.passed_over.push_back(std::move(*warning));
  }
}

// Two flushes after a document's writer has gone on without its newer header, only the file in
// which it saved that state still shows the loss.
Result<void> warn_of_lost_header(const RepairSubject& store, RepairPlan& plan) {
  const io::SplitPath place = io::split_path(store.path);
  VARVE_ASSIGN(const auto names, model::names_in_folder(store.files, place.parent));
  for (const std::string& name : names) {
    if (!name.starts_with(place.name + model::k_lost_header_infix)) {
      continue;
    }
    const std::string saved = store.path + name.substr(place.name.size());
    VARVE_ASSIGN(const io::FileIdentity file, store.files.identity_of(saved));
    const auto backup = std::ranges::find_if(store.backups, [&file](const StoreBackup& one) {
      return one.may_be_chosen() && std::cmp_less(one.created_us, file.modified_ns / 1000);
    });
    if (backup != store.backups.end() && !backup->changes.has_event &&
        compare_with_plan(store, plan, *backup) != Succession::contained) {
      plan.passed_over.push_back(model::consequence_of(
          "earlier_loss", Bound::at_least, 0,
          backup->path + " may have entries that were lost with a header, as " + saved +
              " shows; to accept that, delete that file; " + way_back_to(store, *backup)));
      break;
    }
  }
  return {};
}

// It takes the plan's own harm and comes first, so that no long plan leaves it out.
void add_first_warning(std::string message, RepairPlan& plan) {
  Consequence warning =
      model::consequence_of("earlier_loss", Bound::at_least, 0, std::move(message));
  warning.harm = plan.report.harm();
  plan.report.consequences.insert(plan.report.consequences.begin(), std::move(warning));
}

// False also if damage hides the answer. A document always has a value.
bool has_no_record(const RepairSubject& store, const std::string& copy) {
  const auto view = store.format.open(store.files, copy, store.open);
  if (!view || store.traits().counts_entries) {
    return false;
  }
  const auto extent = model::read_extent(**view);
  // A log whose records were all dropped has been in use.
  if (!extent || (extent->first > 1 && !store.traits().holds_jobs)) {
    return false;
  }
  const auto first = model::cursor_of_first({}, store.format, **view);
  return first && !*first;
}

// A backup that was made after a wipe or a rollback verifies like any other. Only the mark in the
// last one from before shows that the operator may want that one instead. False without a mark.
bool warn_of_loss_before(const RepairSubject& store, const StoreBackup& backup, RepairPlan& plan) {
  io::FileSystem& files = store.files.inner();  // other users' backups may be unreadable
  const std::string place = io::split_path(backup.path).parent;
  const auto [directory, name] = io::split_path(place);
  const auto series = list_series(files, directory);
  if (!series) {
    return false;
  }
  const auto own = std::ranges::find(*series, name, &SeriesEntry::name);
  // The list takes a failed call for a mark, so the watch must see the mark too.
  const auto has_mark = [&](const SeriesEntry& entry) {
    return store.files.identity_of(io::join(io::join(directory, entry.name), k_hold_name));
  };
  const auto older = std::find_if(own, series->end(), [&](const SeriesEntry& entry) {
    return entry.number < own->number && entry.stem == own->stem && entry.origin == own->origin &&
           entry.verified && has_unaccepted_loss(files, entry, place) && has_mark(entry);
  });
  if (older == series->end()) {
    return false;
  }
  add_first_warning(
      "an older backup may have records that this one lacks, as after a wipe or a "
      "rollback; to restore it instead, run `" +
          restore_command(store.name, store.request, io::join(directory, older->name)) + '`',
      plan);
  return true;
}

// On a new machine, the job may have backed up the application's new store before the restore.
void warn_of_new_series(const RepairSubject& store, const StoreBackup& backup, RepairPlan& plan) {
  const std::string place = io::split_path(backup.path).parent;
  const bool is_chosen_from_directory =
      !store.request.restore.empty() && !is_backup_or_its_store(store.files, store.request.restore);
  // Data of a later release may show no record.
  if (is_chosen_from_directory && !store.files.identity_of(io::join(place, k_newer_name)) &&
      has_no_record(store, backup.path)) {
    add_first_warning(place +
                          " is the backup of an empty store; if the backup job has run on a new "
                          "machine, fetch the backups that the old one made",
                      plan);
  }
}

void warn_of_used_backup(const RepairSubject& store, const StoreBackup& backup, RepairPlan& plan) {
  const bool restores = plan.report.method == RepairMethod::restore;
  if (restores && !warn_of_loss_before(store, backup, plan)) {
    warn_of_new_series(store, backup, plan);
  }
  if (restores) {
    std::vector<std::string> others;
    std::ranges::transform(store.backups, std::back_inserter(others), &StoreBackup::path);
    if (std::string warning =
            warning_of_older_key(store.format, store.files.inner(), backup.path, others);
        !warning.empty()) {
      plan.passed_over.push_back(
          model::consequence_of("follow_up", Bound::exact, 1, std::move(warning)));
    }
  }
  if (restores && backup.changes.cause == Cause::accepted && store.request.restore.empty()) {
    plan.passed_over.push_back(
        model::consequence_of("follow_up", Bound::exact, 1,
                              "the store was repaired or restored after this backup, so records "
                              "that were given up may return; --restore takes another backup"));
  }
  if (restores && store.request.restore.empty() && !backup.is_of_this_path &&
      !backup.origin.value_or("").empty()) {
    plan.passed_over.push_back(model::consequence_of(
        "follow_up", Bound::exact, 1,
        "the backup was made from " + *backup.origin + "; check that this store was there"));
  }
  if (const StoreBackup* const rival = rival_of(store, backup)) {
    plan.passed_over.push_back(
        model::consequence_of("follow_up", Bound::exact, 1, two_stores_warning(rival->path)));
  }
}

}  // namespace

std::optional<bool> plan_lacks_records_of(const RepairSubject& store, const RepairPlan& plan,
                                          const StoreBackup& backup) {
  const auto found = compare_with_plan(store, plan, backup);
  return found ? std::optional(*found == Succession::lost) : std::nullopt;
}

const StoreBackup* rival_of(const RepairSubject& store, const StoreBackup& backup) {
  const auto rival = std::ranges::find_if(store.backups, [&backup](const StoreBackup& other) {
    return other.verified && other.is_of_this_path && other.seen.coexisted_with(backup.seen);
  });
  const bool is_known_as_own = !store.absence && !backup.changes.has_unrecorded_change;
  return rival != store.backups.end() && !is_known_as_own ? &*rival : nullptr;
}

Result<void> warn_of_backups(const RepairSubject& store, const model::StoreHistory& history,
                             RepairPlan& plan) {
  const auto used =
      std::ranges::find_first_of(store.backups, plan.report.backups_used, {}, &StoreBackup::path);
  if (used != store.backups.end()) {
    warn_of_used_backup(store, *used, plan);
  }
  if (store.backups.empty() || store.are_backups_doubtful || plan.report.harm() >= Harm::lost ||
      plan.report.method == RepairMethod::restore) {
    return {};
  }
  const std::size_t known = plan.passed_over.size();
  warn_of_earlier_loss(store, history, plan);
  if (plan.report.method != RepairMethod::none || plan.passed_over.size() != known) {
    return {};  // one way back is enough
  }
  if (store.traits().counts_entries) {
    VARVE_TRY(warn_of_lost_header(store, plan));
  }
  return {};
}

}  // namespace varve::store
