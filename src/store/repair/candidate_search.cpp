// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/candidate_search.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/words.hpp"
#include "engine/fill/fill.hpp"
#include "model/effect.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/restore_count.hpp"

namespace varve::store {

namespace {

using model::Bound;

// An archive's damaged note is ignored, and its writer begins a new one. That is safer than the
// note of what may be another history. A missing segment is worth one only for its rows.
std::ptrdiff_t faults_worth_a_doubt(const model::SalvageSource& source) {
  return std::ranges::count_if(source.faults(), [](const Finding& fault) {
    return !base::lists_word("damaged-note recorded-gap segment-gap", fault.code);
  });
}

class CandidateSearch {
 public:
  CandidateSearch(RepairSubject& store, Evidence& out)
      : store_(store), out_(out), plan_(out.candidate) {}

  // Each round takes a way, rules one out, or finds that one loses records after all.
  Result<void> run(RepairWays& ways) {
    auto backup = store_.backups.begin();
    for (;;) {
      backup = std::ranges::find_if(backup, store_.backups.end(),
                                    [this](const StoreBackup& one) { return is_candidate(one); });
      if (backup != store_.backups.end()) {
        ways.weigh_restore(backup->path);
      } else {
        ways.withdraw_restore();
      }
      const model::RepairChoice choice = ways.choice();
      const RepairWay& way = ways.all()[choice.index];
      if (!choice.is_recommended || way.facts.keeps_nothing) {
        VARVE_ASSIGN(const bool works, restore_other_history());
        if (works) {
          return {};
        }
      }
      if (!choice.is_recommended) {
        plan_.report = {};  // of a salvage that has been ruled out
        plan_.trial.reset();
        const auto abandoned = std::ranges::find_if(store_.backups, [](const StoreBackup& one) {
          return one.can_be_restored() && one.changes.is_abandoned;
        });
        out_.other_backup = abandoned != store_.backups.end() ? abandoned->path : "";
        return {};
      }
      if (way.kind == RepairWay::Kind::restore) {
        const StoreBackup& restored = *backup++;
        VARVE_ASSIGN(const bool works, adopt_restore(way, restored));
        if (works) {
          state_intact_records(ways.all()[ways.choice_of_salvage().index]);
          name_undone_changes(ways, restored);
          return {};
        }
        continue;
      }
      if (const StoreBackup* const fuller = backup_with_more_than(way)) {
        ways.add_loss_shown_by(fuller->path, choice.index);
        continue;
      }
      // Otherwise a second repair would offer that file.
      const auto completer = std::ranges::find_if(ways.all(), [&way](const RepairWay& other) {
        return puts_back_side_file(other, way) && way.trial &&
               way.trial->source->is_copied_exactly() && !way.lacks_saved_records &&
               way.trial->faults.damaged_settings.empty();
      });
      adopt_salvage(store_, plan_, ways, completer != ways.all().end() ? *completer : way);
      const auto checked = check_salvage();
      if (checked && backup != store_.backups.end()) {
        mention_entries_in(*backup, ways.all().back());
      }
      if (checked || !shows_broken_store(checked.error())) {
        return checked;
      }
      out_.obstacle = checked.error();
      ways.rule_out(choice.index);
    }
  }

 private:
  // If the store is gone, a backup with its damage has its newest records (salvaged_backup.hpp).
  bool is_candidate(const StoreBackup& backup) const {
    return backup.may_be_chosen() || (store_.is_gone() && !store_.traits().counts_entries &&
                                      backup.created_us != 0 && !backup.changes.is_abandoned);
  }

  // What a migration has changed counts against a restore, although the program would repeat it.
  // Only the user can tell that from later writes.
  void mention_entries_in(const StoreBackup& backup, const RepairWay& restore) {
    const Consequence* const regained =
        model::find_effect(restore.consequences, "entries_regained");
    if (regained == nullptr || regained->count == 0 || !plan_.report.backups_used.empty() ||
        !backup.is_of_this_path) {
      return;
    }
    plan_.passed_over.push_back(model::consequence_of(
        "backups_unused", Bound::exact, 1,
        base::format(
            "a backup has up to {} that this repair loses, unless they are newer than it, "
            "but a restore would undo later changes; if those were only a migration, which "
            "the program repeats, use `{}`",
            model::count_of(regained->count, "entry", "entries"),
            restore_command(store_.name, store_.request, backup.path))));
  }

  // A way that states no loss must also pass the comparison that a clean store gets.
  const StoreBackup* backup_with_more_than(const RepairWay& way) const {
    if (!way.trial || way.facts.lost.count + way.facts.lost.unknown_parts != 0) {
      return nullptr;
    }
    if (!is_comparable(store_.format, *way.trial)) {
      return nullptr;
    }
    const auto filled = way.trial->source->filled_files();
    std::vector<Consequence> ignored;
    return filled ? backup_with_lost_records(store_.format, **filled, store_.path, store_.backups,
                                             store_.open, ignored)
                        .value_or(nullptr)
                  : nullptr;
  }

  // Where the format cannot count what a restore discards, this is the most that it can be.
  void state_intact_records(const RepairWay& best) {
    Consequence* const lost = model::find_effect(plan_.report.consequences, "newer_changes_lost");
    const std::uint64_t count =
        best.trial ? best.trial->report.kept.records + best.trial->report.set_aside.records : 0;
    if (lost != nullptr && plan_.report.needs.discard_newer && count != 0 &&
        !store_.traits().counts_entries) {
      lost->message += "; that is up to " + model::count_of(count, "intact record");
    }
  }

  // A salvage that is too risky to keep can still name the changes, so that the user can enter them
  // again.
  void name_undone_changes(const RepairWays& ways, const StoreBackup& backup) {
    if (!store_.traits().counts_entries) {
      return;
    }
    std::vector<const model::SalvageTrial*> trials;
    for (const RepairWay& way : ways.all()) {
      if (way.trial) {
        trials.push_back(&*way.trial);
      }
    }
    if (auto undone = changes_undone_by_restore(store_.format, trials, backup.path)) {
      plan_.add_harm(*std::move(undone));
    }
  }

  Result<void> check_salvage() const {
    // The way that holds them has failed its dry run.
    if (model::has_effect(plan_.report.consequences, "jobs_run_again") ||
        model::has_effect(plan_.report.consequences, "jobs_may_run_again")) {
      return fail(ErrorCode::damaged, "repair", "the jobs that could run again cannot be held");
    }
    if (store_.held && plan_.trial) {
      return store_.held->check(*plan_.trial);
    }
    return {};
  }

  // The last resort, since a restore or a document's salvage parts a store from its own backups.
  // False if none of those can be restored.
  Result<bool> restore_other_history() {
    const RepairWay way{.kind = RepairWay::Kind::restore,
                        .facts = {.discards_newer = true, .is_unproven = true}};
    for (const StoreBackup* const backup : std::exchange(parted_, {})) {
      VARVE_ASSIGN(const bool works, adopt_backup(store_, plan_, way, *backup));
      if (works) {
        std::erase_if(plan_.passed_over, [](const Consequence& one) {
          return model::is_effect(one, "backup_unrelated");
        });
        return true;
      }
    }
    return false;
  }

  // False if the backup is damaged, or of another store or history.
  Result<bool> adopt_restore(const RepairWay& way, const StoreBackup& backup) {
    const model::Kinship kinship =
        kinship_of(store_.format, store_.files, store_.path, backup, store_.open)
            .value_or(model::Kinship::unknown);
    if (kinship == model::Kinship::parted && backup.is_of_this_path) {
      parted_.push_back(&backup);
    }
    if (model::is_refuted(kinship)) {
      plan_.passed_over.push_back(
          model::consequence_of("backup_unrelated", Bound::exact, 1,
                                backup.path + " is passed over, because it is of another history"));
      return false;
    }
    return adopt_backup(store_, plan_, way, backup);
  }

  RepairSubject& store_;
  Evidence& out_;
  RepairPlan& plan_;
  std::vector<const StoreBackup*> parted_;  // of this path, but of another history
};

}  // namespace

bool puts_back_side_file(const RepairWay& way, const RepairWay& proven) {
  if (way.kind != RepairWay::Kind::unproven || !way.trial || !proven.trial) {
    return false;
  }
  const model::SalvageSource& source = *way.trial->source;
  return source.is_copied_exactly() && !source.outcome().has_contradicted_bytes &&
         proven.trial->source->outcome().untaken_records == 0 &&
         faults_worth_a_doubt(source) < faults_worth_a_doubt(*proven.trial->source);
}

Result<void> plan_for_damage(RepairSubject& store, RepairWays& ways, Evidence& out) {
  return CandidateSearch(store, out).run(ways);
}

}  // namespace varve::store
