// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/way_search.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/shell_word.hpp"
#include "base/words.hpp"
#include "engine/backup/intent.hpp"
#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "model/descriptor.hpp"
#include "store/backup/placement.hpp"
#include "store/repair/abandoned_records.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/repair_ways.hpp"
#include "store/repair/store_condition.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;

std::unexpected<Error> refuse_unknown_verdict(const std::string& path) {
  return fail(ErrorCode::unsupported, "repair",
              "the store is not repaired, because this build cannot determine whether it is "
              "intact; `varve verify` names the version, key or limit that is needed",
              path);
}

// An archive's damaged note is ignored, and its writer begins a new one. That is safer than the
// note of what may be another history. A missing segment is worth one only for its rows.
std::ptrdiff_t faults_worth_a_doubt(const model::SalvageSource& source) {
  return std::ranges::count_if(source.faults(), [](const Finding& fault) {
    return !base::lists_word("damaged-note recorded-gap segment-gap", fault.code);
  });
}

// Whether a backup has an unproven copy of a side file about which a clean store warns.
bool puts_back_side_file(const RepairWay& way, const RepairWay& proven) {
  if (way.kind != RepairWay::Kind::unproven || !way.trial || !proven.trial) {
    return false;
  }
  const model::SalvageSource& source = *way.trial->source;
  return source.is_copied_exactly() && !source.outcome().has_contradicted_bytes &&
         proven.trial->source->outcome().untaken_records == 0 &&
         faults_worth_a_doubt(source) < faults_worth_a_doubt(*proven.trial->source);
}

class WaySearch {
 public:
  WaySearch(RepairSubject& store, RepairPlan& plan)
      : store_(store), plan_(plan), obstacle_(store.absence) {}

  Result<void> run() {
    VARVE_ASSIGN(auto first, first_trial());
    plan_.report.verdict = first ? first->report.verdict : Verdict::damaged;
    const bool looks_clean = first && is_clean_by_itself(*first);
    // Bytes that the store has proven also show whose backups these are.
    store_.are_backups_doubtful =
        store_.are_backups_doubtful && !(first && first->source->outcome().is_filled);
    if (store_.are_backups_doubtful && !looks_clean) {
      return refuse_foreign_backups(plan_.report.path, store_.request.backups);
    }
    if (first && is_created_again_empty(*first)) {
      VARVE_ASSIGN(const bool works, restore_over_empty_store());
      if (works) {
        return {};
      }
    }
    RepairWays ways(store_.format, store_.files, store_.path, salvage_, std::move(first),
                    UnfinishedEnd::is_unknown);
    if (looks_clean) {
      return plan_for_clean_store(ways);
    }
    plan_.report.verdict = worse(plan_.report.verdict, Verdict::torn);
    return plan_for_damage(ways);
  }

 private:
  Result<model::SalvageTrial> try_salvage() const {
    VARVE_ASSIGN(auto source,
                 model::SalvageSource::open(store_.format, store_.files, store_.path, salvage_));
    return model::try_salvage(store_.format, std::move(source), salvage_, nullptr);
  }

  Result<model::SalvageTrial> try_without_replaced_backups(const model::SalvageTrial& with_all) {
    std::vector<StoreBackup> current = store_.backups;
    std::erase_if(current, [](const StoreBackup& backup) { return backup.replaced_since; });
    salvage_ = store_.salvage_request(current);
    VARVE_ASSIGN(model::SalvageTrial trial, try_salvage());
    const auto& used = with_all.source->outcome().used_copies;
    for (const StoreBackup& backup : store_.backups) {
      if (backup.replaced_since && std::ranges::count(used, backup.path) != 0 &&
          with_all.report.kept.records > trial.report.kept.records) {
        plan_.passed_over.push_back(abandoned_records_in(backup));
      }
    }
    return trial;
  }

  // If the filled store is a backup that was restored on purpose, it must not get the further
  // records of the newer backups. A clean store would not get them either.
  void prefer_restored_backup(model::SalvageTrial& trial) {
    const model::FillOutcome& fill = trial.source->outcome();
    // A mended note of a clean recording may prove those records, so that is no such case.
    if (!fill.is_filled || fill.untaken_records == 0 || fill.verdict == Verdict::clean) {
      return;
    }
    const auto filled = trial.source->filled_files();
    const StoreBackup* const restored =
        filled ? restored_backup(store_.format, **filled, store_.path, store_.backups, store_.open)
               : nullptr;
    if (restored == nullptr) {
      return;
    }
    SalvageRequest with_all = std::exchange(salvage_, store_.salvage_request({restored, 1}));
    if (auto alone = try_salvage(); alone && alone->source->outcome().is_complete &&
                                    alone->source->outcome().filled_bytes >= fill.filled_bytes) {
      trial = *std::move(alone);
    } else {
      salvage_ = std::move(with_all);
    }
  }

  // Unset if the store is too broken for a salvage.
  Result<std::optional<model::SalvageTrial>> first_trial() {
    if (!store_.held) {
      return std::nullopt;
    }
    salvage_ = store_.salvage_request(store_.backups);
    auto trial = try_salvage();
    if (trial && reopens_abandoned_end(store_, *trial)) {
      trial = try_without_replaced_backups(*trial);
    } else if (trial) {
      prefer_restored_backup(*trial);
    }
    const auto is_to_blame = [&](const StoreBackup& backup) {
      return trial.error().path.starts_with(backup.path);
    };
    if (!trial && shows_broken_store(trial.error()) &&
        std::ranges::none_of(store_.backups, is_to_blame)) {
      obstacle_ = trial.error();
      return std::nullopt;
    }
    VARVE_TRY(trial);
    if (trial->report.verdict == Verdict::unknown) {
      return refuse_unknown_verdict(store_.path);
    }
    // In the wrong dialect a healthy store looks damaged, and a restore would seem to help.
    VARVE_ASSIGN(const model::OtherReading* const required,
                 model::required_reading(store_.format, store_.files, store_.path, salvage_,
                                         trial->faults.reading));
    if (required != nullptr) {
      return fail(ErrorCode::invalid_argument, "repair", model::advice_to_use(*required),
                  store_.path);
    }
    return *std::move(trial);
  }

  // A log or an archive has no id, so a fill would take a new one for the old one without its end.
  // That would revive dropped records, and bring no consumer back.
  bool is_created_again_empty(const model::SalvageTrial& trial) const {
    const model::FormatDescriptor& rules = store_.format.descriptor();
    const StoreBackup* const newest = store_.newest_good_backup();
    if (newest == nullptr || rules.entries.empty() || rules.job_queue != nullptr ||
        trial.source->outcome().verdict != Verdict::clean || trial.report.kept.records != 0 ||
        trial.report.set_aside.records != 0) {
      return false;
    }
    // A directory that was only emptied keeps its creation time, but not its consumers.
    const bool was_emptied =
        !newest->replaced_since &&
        std::ranges::count(
            model::intent_changes(store_.format, store_.files, newest->path, store_.path),
            model::IntentChange::Kind::consumer_returns, &model::IntentChange::kind) != 0;
    return (was_emptied ||
            is_replaced_from_outside(store_.format, store_.files, store_.path, *newest)) &&
           store_.lacks_records_of(*newest, store_.files);
  }

  // False if every backup is damaged.
  Result<bool> restore_over_empty_store() {
    // As for a missing store, the real one may be intact elsewhere.
    const RepairWay way{.kind = RepairWay::Kind::restore, .facts = {.discards_newer = true}};
    for (const StoreBackup& backup : store_.backups) {
      if (!backup.verified || backup.created_us == 0) {
        continue;
      }
      VARVE_ASSIGN(const bool works, adopt_backup(store_, plan_, way, backup));
      if (works) {
        plan_.report.verdict = Verdict::damaged;
        std::erase_if(plan_.report.consequences,
                      [](const Consequence& one) { return one.code == "newer_changes_lost"; });
        plan_.add_harm(loss_of_missing_store());
        plan_.report.consequences.push_back(
            {"store_replaced", Harm::none, Bound::exact, 1,
             "an empty store has taken its place; to accept that one, take its next backup"});
        return true;
      }
    }
    return false;
  }

  Result<void> plan_for_clean_store(RepairWays& ways) {
    VARVE_ASSIGN(StoreCondition found,
                 examine_store(store_.format, store_.files, store_.path, store_.open, false));
    plan_.report.verdict = found.verdict;
    if (found.verdict == Verdict::unknown) {
      return refuse_unknown_verdict(store_.path);
    }
    if (found.verdict == Verdict::torn && store_.held && store_.held->guard().is_recoverable() &&
        ways.all()[ways.choice_of_salvage().index].kind != RepairWay::Kind::unproven) {
      plan_.report.method = RepairMethod::recover;
      return {};
    }
    if (store_.are_backups_doubtful && found.verdict != Verdict::clean) {
      return refuse_foreign_backups(plan_.report.path, store_.request.backups);
    }
    if (found.verdict != Verdict::clean) {  // in a part that a salvage only copies
      obstacle_ = to_error(found.first_error.value_or(Finding()));
      for (std::size_t i = 0; i < ways.all().size(); ++i) {
        if (ways.all()[i].kind != RepairWay::Kind::unproven) {
          ways.rule_out(i);
        }
      }
      return plan_for_damage(ways);
    }
    VARVE_TRY(compare_with_backups(ways, found.warns_of("no_active_segment")));
    if (plan_.report.method == RepairMethod::none) {
      std::ranges::move(found.warnings, std::back_inserter(plan_.report.consequences));
    } else {
      plan_.report.verdict = Verdict::damaged;
    }
    return {};
  }

  // A queue that loses its last segment may be left with just the records of a backup. Unlike a
  // restored one, it then ends in a sealed segment.
  bool is_as_restored(bool may_lack_segment) const {
    return !may_lack_segment && restored_backup(store_.format, store_.files, store_.path,
                                                store_.backups, store_.open) != nullptr;
  }

  // A backup's segment that had no record yet still proves that a queue has lost that file.
  bool lacks_segment_of_backup(const RepairWay& way) const {
    if (!way.trial || !has_code(way.consequences, "jobs_may_vanish")) {
      return false;
    }
    const auto backup = std::ranges::find(store_.backups, way.trial->source->outcome().untaken_from,
                                          &StoreBackup::path);
    return backup != store_.backups.end() && !backup->replaced_since;
  }

  // A store that has lost its last segment is clean, and only a backup shows the loss.
  Result<void> compare_with_backups(RepairWays& ways, bool may_lack_segment) {
    if (store_.are_backups_doubtful) {
      plan_.report.consequences.push_back(
          {"backups_unused", Harm::none, Bound::exact, store_.backups.size(),
           "the backups were made from another path, and nothing shows "
           "that they are this store's"});
      return {};
    }
    const RepairWay& best = ways.all()[ways.choice_of_salvage().index];
    if (best.kind == RepairWay::Kind::unproven && best.facts.is_counted &&
        !undoes_accepted_replacement(store_, best)) {
      if (const StoreBackup* const older = backup_with_abandoned_end(store_, best)) {
        plan_.passed_over.push_back(abandoned_records_in(*older));
      } else if (!is_as_restored(may_lack_segment) &&
                 !offers_abandoned_rows(store_, best, ways.all().front())) {
        adopt_salvage(store_, plan_, ways, best);
      }
      return {};
    }
    VARVE_ASSIGN(const StoreBackup* const newest,
                 backup_with_lost_records(store_.format, store_.files, store_.path, store_.backups,
                                          store_.open, plan_.passed_over));
    if (newest == nullptr) {
      if (may_lack_segment && lacks_segment_of_backup(best)) {
        adopt_salvage(store_, plan_, ways, best);
      } else if (const RepairWay& last = ways.all().back(); puts_back_side_file(last, best)) {
        adopt_salvage(store_, plan_, ways, last);
      }
      return {};
    }
    VARVE_ASSIGN(const model::Kinship kinship,
                 kinship_of(store_.format, store_.files, store_.path, *newest, store_.open));
    if (kinship == model::Kinship::ahead && newest->created_us != 0) {
      ways.weigh_restore_of_superset();
      VARVE_ASSIGN(const bool works, adopt_restore(ways.all().back(), *newest));
      if (works) {
        return {};
      }
    }
    return refuse_lost_records(plan_.report.path, *newest);
  }

  // Each round takes a way, rules one out, or finds that one loses records after all.
  Result<void> plan_for_damage(RepairWays& ways) {
    auto backup = store_.backups.begin();
    for (;;) {
      backup = std::find_if(backup, store_.backups.end(), [](const StoreBackup& one) {
        return one.verified && one.created_us != 0;
      });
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
        return refuse_hopeless(way);
      }
      if (way.kind == RepairWay::Kind::restore) {
        VARVE_ASSIGN(const bool works, adopt_restore(way, *backup++));
        if (works) {
          state_intact_records(ways.all()[ways.choice_of_salvage().index]);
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
               way.trial->source->is_copied_exactly() && !way.trial->lacks_saved_records &&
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
      obstacle_ = checked.error();
      ways.rule_out(choice.index);
    }
  }

  // What a migration has changed counts against a restore, although the program would repeat it.
  // Only the user can tell that from later writes.
  void mention_entries_in(const StoreBackup& backup, const RepairWay& restore) {
    const auto regained =
        std::ranges::find(restore.consequences, model::k_restore_regains, &Consequence::code);
    if (regained == restore.consequences.end() || regained->count == 0 ||
        !plan_.report.backups_used.empty() || !backup.is_of_this_path) {
      return;
    }
    plan_.passed_over.push_back(
        {"backups_unused", Harm::none, Bound::exact, 1,
         fmt::format("a backup has up to {} that this repair loses, but a restore would undo later "
                     "changes; if those were only a migration, which the program repeats, see "
                     "`varve restore {} -o COPY`",
                     model::count_of(regained->count, "entry", "entries"),
                     base::shell_word(backup.path))});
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
    return filled ? store_.backup_with_more_than_store_on(**filled) : nullptr;
  }

  // Where the format cannot count what a restore discards, this is the most that it can be.
  // A document's records say nothing about its entries, so the user is sent to its salvage.
  void state_intact_records(const RepairWay& best) {
    const auto lost =
        std::ranges::find(plan_.report.consequences, "newer_changes_lost", &Consequence::code);
    if (lost == plan_.report.consequences.end() || !plan_.report.needs.discard_newer ||
        !best.trial) {
      return;
    }
    const std::uint64_t count =
        best.trial->report.kept.records + best.trial->report.set_aside.records;
    if (store_.format.descriptor().entries.empty()) {
      lost->message += "; `varve salvage` shows what a copy can save of it, and at what risk";
    } else if (count != 0) {
      lost->message += "; that is up to " + model::count_of(count, "intact record");
    }
  }

  Result<void> check_salvage() const {
    // The way that holds them has failed its dry run.
    if (has_code(plan_.report.consequences, "jobs_run_again") ||
        has_code(plan_.report.consequences, "jobs_may_run_again")) {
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
        std::erase_if(plan_.passed_over,
                      [](const Consequence& one) { return one.code == "backup_unrelated"; });
        return true;
      }
    }
    return false;
  }

  std::unexpected<Error> refuse_hopeless(const RepairWay& way) const {
    std::string why = obstacle_
                          ? obstacle_->message
                          : "every salvage may give wrong values, or a store that does not open";
    why += store_.backups.empty() ? "; pass --backups DIR if you have any"
                                  : "; none of the backups can be restored";
    if (!obstacle_ && way.trial) {
      why += fmt::format(", and otherwise see what `varve salvage {}` can save",
                         base::shell_word(plan_.report.path));
    }
    return fail(ErrorCode::damaged, "repair",
                "the store cannot be repaired, and is unchanged: " + why, plan_.report.path);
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
          {"backup_unrelated", Harm::none, Bound::exact, 1,
           backup.path + " is passed over, because it is of another history"});
      return false;
    }
    return adopt_backup(store_, plan_, way, backup);
  }

  RepairSubject& store_;
  RepairPlan& plan_;
  SalvageRequest salvage_;                  // of every dry run
  std::optional<Error> obstacle_;           // why no salvage works
  std::vector<const StoreBackup*> parted_;  // of this path, but of another history
};

}  // namespace

Result<void> find_way(RepairSubject& store, RepairPlan& plan) {
  return WaySearch(store, plan).run();
}

}  // namespace varve::store
