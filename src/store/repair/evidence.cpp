// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/evidence.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "engine/backup/intent.hpp"
#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "model/newer_data.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_verdict.hpp"
#include "store/repair/backup_warnings.hpp"
#include "store/repair/candidate_search.hpp"
#include "store/repair/joined_jobs.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/repair_ways.hpp"
#include "store/repair/store_condition.hpp"
#include "store/repair/torn_newer_queue.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;

using Cause = model::Changes::Cause;

// As it is, without a repair.
bool lacks_records_of(const RepairSubject& store, const StoreBackup& backup) {
  return plan_lacks_records_of(store, {}, backup) == true;
}

// The operator gives up a backup's further records by consenting to a repair that had it, or by
// backing up the store without them. What the store loses after that is a new loss.
void mark_given_up_backups(RepairSubject& store) {
  const auto has_changed = [](const StoreBackup& one) {
    return one.changes.may_have_lost_records();
  };
  if (store.follows_restore || std::ranges::none_of(store.backups, has_changed)) {
    return;
  }
  // To name one backup is the way to overrule that.
  if (is_backup_or_its_store(store.files, store.request.backups)) {
    store.backups.front().changes.is_abandoned = false;
    return;
  }
  const StoreBackup* const newest = store.newest_good_backup();
  const bool is_backed_up =
      newest != nullptr && !has_changed(*newest) && !lacks_records_of(store, *newest);
  const std::uint64_t end = store.end_of_log(store.path);
  for (StoreBackup& backup : store.backups) {
    backup.is_given_up =
        has_changed(backup) && (is_backed_up || (backup.changes.cause == Cause::accepted &&
                                                 end >= backup.changes.accepted_end));
  }
  std::ranges::stable_partition(store.backups,
                                [](const StoreBackup& one) { return !one.changes.is_abandoned; });
}

class Gatherer {
 public:
  Gatherer(RepairSubject& store, Evidence& out)
      : store_(store), out_(out), now_(out.situation), plan_(out.candidate) {
    out_.obstacle = store.absence;
  }

  Result<void> run(const UnreadableBackups& unreadable) {
    if (store_.request.options.contains(k_jobs_from_option)) {
      VARVE_TRY(plan_joined_jobs(store_, plan_));
      now_.method = plan_.report.method;
      now_.verdict = Verdict::clean;  // any other queue is refused
      return {};
    }
    now_.is_backup_named = !store_.request.restore.empty();
    if (now_.is_backup_named) {
      VARVE_TRY(try_named_backup());
    } else {
      VARVE_TRY(list_backups(unreadable));
      VARVE_TRY(find_candidate());
      VARVE_TRY(look_for_newer_data());
      VARVE_ASSIGN(const bool may_drop, may_drop_saved_newer_data());
      if (may_drop) {
        now_.has_newer_data = true;
        out_.newer_backup = store_.newest_good_backup()->path;
        return {};
      }
    }
    if (now_.has_newer_data) {
      plan_ = RepairPlan();
      VARVE_ASSIGN(const bool is_only_torn, plan_torn_newer_queue(store_, plan_));
      if (is_only_torn) {
        now_ = {.verdict = Verdict::torn, .method = plan_.report.method};
      }
      return {};
    }
    now_.method = plan_.report.method;
    compare_with_replaced_store();
    VARVE_TRY(add_side_effects(store_, plan_));
    now_.has_backup_faults = plan_.has_backup_faults;
    now_.may_others_have_more =
        plan_.fills_settings ||
        (store_.backups.size() > 1 && (plan_.has_backup_faults || store_.traits().lists_gaps));
    now_.has_lost_consumers = !plan_.lost_consumers.empty();
    now_.has_lost_places = !plan_.rewinds.empty();
    return {};
  }

 private:
  Result<void> list_backups(const UnreadableBackups& unreadable) {
    if (store_.request.backups.empty()) {
      return {};
    }
    VARVE_ASSIGN(RepairBackups found,
                 backups_for_repair(store_.format, store_.files, store_.path,
                                    store_.request.backups, store_.open, unreadable, store_.pins));
    store_.backups = std::move(found.all);
    store_.are_backups_doubtful = found.is_doubtful;
    plan_.passed_over = std::move(found.passed_over);
    mark_given_up_backups(store_);
    return {};
  }

  Result<void> try_named_backup() {
    VARVE_ASSIGN(const LatestBackup chosen,
                 named_backup(store_.formats, store_.files, store_.path, store_.request.restore));
    for (const std::string& warning : chosen.warnings) {
      plan_.passed_over.push_back(model::consequence_of("follow_up", Bound::exact, 1, warning));
    }
    const std::string copy = store_path(store_.files, chosen.place);
    VARVE_ASSIGN(StoreBackup named, backup_at(store_.format, store_.files, store_.path, copy));
    store_.pins.pin(named.place);
    store_.backups = {std::move(named)};
    now_.verdict = Verdict::damaged;
    VARVE_ASSIGN(const bool works, adopt_backup(store_, plan_, {.kind = RepairWay::Kind::restore},
                                                store_.backups[0]));
    if (!works) {
      out_.obstacle = fail(ErrorCode::damaged, "repair", copy + " is damaged").error();
    } else if (!store_.backups[0].is_of_this_path) {
      plan_.passed_over.push_back(
          model::consequence_of("follow_up", Bound::exact, 1,
                                "the backup was made from another path, so it may be of "
                                "another store; never run both"));
    }
    plan_.report.needs.harm = true;
    return {};
  }

  Result<void> find_candidate() {
    VARVE_ASSIGN(auto first, first_trial());
    if (drop_doubtful_backups(first)) {
      out_.obstacle = store_.absence;
      VARVE_ASSIGN(first, first_trial());
    }
    now_.verdict = first ? first->report.verdict : Verdict::damaged;
    if (now_.verdict == Verdict::unknown || now_.has_newer_data) {
      return {};
    }
    const bool looks_clean = first && is_clean_by_itself(*first);
    // Bytes that the store has proven also show whose backups these are.
    if (first && first->source->outcome().is_filled) {
      store_.are_backups_doubtful = false;
    }
    if (store_.are_backups_doubtful) {
      now_.relation = BackupRelation::unrelated;
    }
    if (first && is_empty_successor(*first)) {
      VARVE_ASSIGN(const bool works, restore_over_empty_store());
      if (works) {
        return {};
      }
    }
    if (!looks_clean) {
      now_.verdict = worse(now_.verdict, Verdict::torn);
      if (store_.are_backups_doubtful) {
        return {};
      }
    }
    RepairWays ways(store_.format, store_.files, store_.path, salvage_, std::move(first),
                    UnfinishedEnd::is_unknown);
    VARVE_TRY(ways.failure());
    if (looks_clean) {
      return plan_for_clean_store(ways);
    }
    return plan_for_damage(store_, ways, out_);
  }

  // A salvage reports such data by itself, unless damage has stopped it or lies outside the log. So
  // the store is verified before a backup takes its place, or a refusal advises that.
  Result<void> look_for_newer_data() {
    const RepairMethod method = plan_.report.method;
    const bool is_refused = method == RepairMethod::none && now_.verdict != Verdict::clean;
    if (!now_.has_newer_data && !store_.is_gone() &&
        (method == RepairMethod::restore || is_refused)) {
      VARVE_ASSIGN(now_.has_newer_data,
                   find_newer_data(store_.format, store_.files, store_.path, store_.open));
    }
    return {};
  }

  // Damage may have hit the store's only such unit. This build can neither fill it nor count it as
  // lost, so only the restore of the backup that has it is safe.
  Result<bool> may_drop_saved_newer_data() const {
    const StoreBackup* const newest = store_.newest_good_backup();
    const RepairReport& report = plan_.report;
    const bool restores = report.method == RepairMethod::restore;
    if (newest == nullptr || newest->is_given_up || now_.has_newer_data || store_.is_gone() ||
        now_.relation != BackupRelation::in_step ||
        (restores && report.backups_used.front() == newest->path)) {
      return false;
    }
    VARVE_ASSIGN(const bool is_saved,
                 backup_has_newer_data(store_.format, store_.files, newest->path, store_.open,
                                       restores || report.harm() >= Harm::lost));
    if (!is_saved) {
      return false;
    }
    if (now_.verdict == Verdict::clean) {
      return is_shorter_than_backup(store_);
    }
    // It may lie in a file that the repair only copies.
    VARVE_ASSIGN(const bool is_in_store,
                 find_newer_data(store_.format, store_.files, store_.path, store_.open));
    return !is_in_store;
  }

  // A store that has backups of its own does without those of each doubtful path that gave it no
  // proven byte. Returns whether any were dropped.
  bool drop_doubtful_backups(const std::optional<model::SalvageTrial>& trial) {
    if (!store_.are_backups_doubtful ||
        std::ranges::none_of(store_.backups, &StoreBackup::is_of_this_path)) {
      return false;
    }
    std::set<std::optional<std::string>> proven;
    for (const StoreBackup& one : store_.backups) {
      if (trial && std::ranges::count(trial->source->outcome().used_copies, one.path) != 0) {
        proven.insert(one.origin);
      }
    }
    store_.are_backups_doubtful = false;
    const std::size_t dropped = std::erase_if(store_.backups, [&proven](const StoreBackup& one) {
      return !one.is_of_this_path && !proven.contains(one.origin);
    });
    if (dropped != 0) {
      plan_.passed_over.push_back(
          model::consequence_of("backups_unused", Bound::exact, dropped,
                                "nothing shows that the backups from other paths are this store's; "
                                "to use one, pass it to --backups"));
    }
    return dropped != 0;
  }

  // Unset if the store is too broken for a salvage, or has newer data.
  Result<std::optional<model::SalvageTrial>> first_trial() {
    if (!store_.held) {
      return std::nullopt;
    }
    salvage_ = store_.salvage_request(store_.backups);
    const auto source =
        model::SalvageSource::open(store_.format, store_.files, store_.path, salvage_);
    auto trial = source ? model::try_salvage(store_.format, *source, salvage_, nullptr)
                        : std::unexpected(source.error());
    now_.has_newer_data =
        trial ? trial->faults.has_newer_data : model::is_newer_data(trial.error());
    if (now_.has_newer_data) {
      return std::nullopt;
    }
    const auto is_to_blame = [&](const StoreBackup& backup) {
      return trial.error().path.starts_with(backup.path);
    };
    if (!trial && shows_broken_store(trial.error()) &&
        std::ranges::none_of(store_.backups, is_to_blame)) {
      out_.obstacle = trial.error();
      return std::nullopt;
    }
    VARVE_TRY(trial);
    if (trial->report.verdict == Verdict::unknown) {
      return *std::move(trial);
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
  bool is_empty_successor(const model::SalvageTrial& trial) const {
    const StoreBackup* const newest = store_.newest_good_backup();
    if (newest == nullptr || !store_.traits().counts_records() ||
        trial.source->outcome().verdict != Verdict::clean ||
        trial.report.kept.records + trial.report.set_aside.records != 0) {
      return false;
    }
    // A directory that was only emptied keeps its creation time, but not its consumers.
    const bool was_emptied =
        newest->changes.cause == Cause::none &&
        std::ranges::count(
            model::intent_changes(store_.format, store_.files, newest->path, store_.path),
            model::IntentChange::Kind::consumer_returns, &model::IntentChange::kind) != 0;
    return (was_emptied || newest->changes.cause == Cause::unrecorded) &&
           lacks_records_of(store_, *newest);
  }

  // False if every backup is damaged.
  Result<bool> restore_over_empty_store() {
    // As for a missing store, the real one may be intact elsewhere.
    const RepairWay way{.kind = RepairWay::Kind::restore, .facts = {.discards_newer = true}};
    for (const StoreBackup& backup : store_.backups) {
      if (!backup.may_be_chosen()) {
        continue;
      }
      VARVE_ASSIGN(const bool works, adopt_backup(store_, plan_, way, backup));
      if (works) {
        now_.verdict = Verdict::damaged;
        std::erase_if(plan_.report.consequences, [](const Consequence& one) {
          return model::is_effect(one, "newer_changes_lost");
        });
        plan_.add_harm(loss_of_missing_store(store_));
        plan_.report.consequences.push_back(model::consequence_of(
            "store_replaced", Bound::exact, 1,
            "an empty store has taken its place; to accept that one, take its next backup"));
        return true;
      }
    }
    return false;
  }

  Result<void> plan_for_clean_store(RepairWays& ways) {
    VARVE_ASSIGN(StoreCondition found,
                 examine_store(store_.format, store_.files, store_.path, store_.open, false));
    now_.verdict = found.verdict;
    now_.has_newer_data = found.has_newer_data;
    if (found.verdict == Verdict::unknown || found.has_newer_data) {
      return {};
    }
    if (found.verdict == Verdict::torn && store_.held && store_.held->guard().is_recoverable() &&
        ways.all()[ways.choice_of_salvage().index].kind != RepairWay::Kind::unproven) {
      plan_.report.method = RepairMethod::recover;
      return {};
    }
    if (store_.are_backups_doubtful && found.verdict != Verdict::clean) {
      return {};
    }
    if (found.verdict != Verdict::clean) {  // in a part that a salvage only copies
      out_.obstacle = to_error(found.first_error.value_or(Finding()));
      for (std::size_t i = 0; i < ways.all().size(); ++i) {
        if (ways.all()[i].kind != RepairWay::Kind::unproven) {
          ways.rule_out(i);
        }
      }
      return plan_for_damage(store_, ways, out_);
    }
    VARVE_TRY(compare_with_backups(ways, found.warns_of("no_active_segment")));
    if (plan_.report.method == RepairMethod::none) {
      plan_.warnings = std::move(found.warnings);
      if (found.absent_key) {
        weigh_absent_key(*found.absent_key);
      }
    } else {
      now_.verdict = Verdict::damaged;
    }
    return {};
  }

  // Only backups can distinguish a key that is kept elsewhere from a lost one.
  void weigh_absent_key(const Finding& absence) {
    now_.may_have_lost_key =
        store_.newest_good_backup() == nullptr ||
        std::ranges::any_of(store_.backups, [&](const StoreBackup& backup) {
          return store_.files.identity_of(io::join(backup.path, absence.file)).has_value();
        });
    plan_.warnings.push_back(absence);
    plan_.warnings.back().message = base::format(
        "neither {} nor a backup has this key, so only the checksums were verified; --{} names a "
        "key that is kept elsewhere",
        store_.name, store_.format.descriptor().outside_key.option);
  }

  // Somebody has then copied that backup back, and the newer records may not be wanted.
  bool is_copy_of_older_backup() const {
    const StoreBackup* const newest = store_.newest_good_backup();
    const auto equals_store = [this](const StoreBackup& backup) {
      return has_lost_records(store_.format, store_.files, store_.path, backup, store_.open) ==
                 false &&
             has_lost_records(store_.format, store_.files, backup.path, {store_.path},
                              store_.open) == false;
    };
    return newest != nullptr && newest->changes.cause == Cause::unrecorded &&
           std::ranges::any_of(store_.backups, equals_store);
  }

  // A backup's segment that had no record yet still proves that a queue has lost that file.
  bool lacks_segment_of_backup(const RepairWay& way) const {
    if (!way.trial || !model::has_effect(way.consequences, "jobs_may_vanish")) {
      return false;
    }
    const auto backup = std::ranges::find(store_.backups, way.trial->source->outcome().untaken_from,
                                          &StoreBackup::path);
    return backup != store_.backups.end() && !backup->changes.may_have_lost_records();
  }

  // A store that has lost its last segment is clean, and only a backup shows the loss.
  Result<void> compare_with_backups(const RepairWays& ways, bool may_lack_segment) {
    if (store_.are_backups_doubtful) {
      plan_.report.consequences.push_back(
          model::consequence_of("backups_unused", Bound::exact, store_.backups.size(),
                                "the backups were made from another path, and nothing shows "
                                "that they are this store's"));
      return {};
    }
    const RepairWay& best = ways.all()[ways.choice_of_salvage().index];
    if (best.kind == RepairWay::Kind::unproven && best.facts.is_counted &&
        !is_copy_of_older_backup()) {
      adopt_salvage(store_, plan_, ways, best);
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
      const RepairWay way{.kind = RepairWay::Kind::restore, .facts = {.is_unproven = true}};
      VARVE_ASSIGN(const bool works, adopt_backup(store_, plan_, way, *newest));
      if (works) {
        return {};
      }
    }
    now_.relation = BackupRelation::diverged;
    out_.other_backup = newest->path;
    return {};
  }

  // A store that other files have replaced needs the operator's choice if it is not damaged. The
  // plan for a damaged one states the loss.
  void compare_with_replaced_store() {
    const StoreBackup* const newest = store_.newest_good_backup();
    if (newest == nullptr || newest->changes.cause != Cause::unrecorded ||
        now_.method == RepairMethod::restore ||
        (now_.method == RepairMethod::none && now_.verdict != Verdict::clean)) {
      return;
    }
    const std::optional<bool> lacks = plan_lacks_records_of(store_, plan_, *newest);
    const bool states_loss = plan_.report.harm() >= Harm::lost;
    if (!states_loss &&
        (!plan_.trial || plan_.trial->source->outcome().verdict == Verdict::clean)) {
      if (lacks == true && has_lost_records(store_.format, store_.files, store_.path, *newest,
                                            store_.open) != false) {
        now_.relation = BackupRelation::replaced;
        out_.other_backup = newest->path;
      }
      // A plan that cannot compare must not claim to lose nothing. But a document's own writer
      // replaces its file, so that is no sign of a loss.
    } else if (lacks.value_or(!states_loss && !store_.traits().counts_entries)) {
      plan_.add_harm(model::consequence_of(
          "backup_has_more", Bound::at_least, 0,
          base::format("the store was created again or replaced, and {} records of its backup; "
                       "unless that is intended, use `{}`",
                       lacks.has_value() ? "lacks" : "may lack",
                       restore_command(store_.name, store_.request, newest->path))));
    }
  }

  RepairSubject& store_;
  Evidence& out_;
  Situation& now_;
  RepairPlan& plan_;
  SalvageRequest salvage_;  // of every dry run
};

}  // namespace

Result<Evidence> gather(RepairSubject& store) {
  UnreadableBackups unreadable;
  Evidence out;
  Result<void> gathered;
  // Nothing that was read from a backup counts once a part of it turns out to be unreadable.
  do {
    out = {};
    store.backups.clear();
    gathered = Gatherer(store, out).run(unreadable);
  } while (take_unreadable_backups(store.files, store.path, store.request.backups, store.backups,
                                   unreadable));
  VARVE_TRY(store.files.check());
  if (store.backups.empty() && !unreadable.empty()) {
    return refuse_unreadable_backup(unreadable.begin()->second);
  }
  VARVE_TRY(gathered);
  for (const auto& [place, error] : unreadable) {
    out.candidate.passed_over.push_back(model::consequence_of(
        "backup_unreadable", Bound::exact, 1,
        base::format("{} is passed over, because it cannot be read ({}); it may have more than the "
                     "other backups",
                     place, error.message)));
  }
  return out;
}

}  // namespace varve::store
