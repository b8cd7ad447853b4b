// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/store_repair.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <functional>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/shell_word.hpp"
#include "base/words.hpp"
#include "engine/backup/intent.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/inner_swap.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "engine/salvage_context.hpp"
#include "io/access.hpp"
#include "model/descriptor.hpp"
#include "model/table_options.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/placement.hpp"
#include "store/backup/restore.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/repair_ways.hpp"
#include "store/repair/store_condition.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;

// Whether an error of a salvage says that the store is broken, and not that the request or the
// machine is at fault. Only then may a backup take its place.
bool shows_broken_store(const Error& error) {
  return error.reason != model::k_fill_from_option &&
         (error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
          error.code == ErrorCode::not_a_store || error.system_errno == ENOENT);
}

std::unexpected<Error> refuse_unknown_verdict(const std::string& path) {
  return fail(ErrorCode::unsupported, "repair",
              "the store is not repaired, because this build cannot determine whether it is "
              "intact; `varve verify` names the version, key or limit that is needed",
              path);
}

// An archive's damaged note is ignored, and its writer begins a new one. That is safer than the
// note of what may be another history.
std::ptrdiff_t faults_worth_a_doubt(const model::SalvageSource& source) {
  return std::ranges::count_if(source.faults(), [](const Finding& fault) {
    return !base::lists_word("damaged-note recorded-gap", fault.code);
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

std::uint64_t last_kept_seq(const SalvageReport& report) {
  std::uint64_t last = 0;
  for (const SalvageRange& range : report.ranges) {
    if (range.fate == Fate::kept) {
      last = std::max(last, range.last_seq.value_or(0));
    }
  }
  return last;
}

Consequence loss_of_missing_store() {
  return {"store_missing", Harm::lost, Bound::at_least, 0,
          "whatever was written after the backup is lost, and new records will take its numbers"};
}

class StoreRepair {
 public:
  StoreRepair(std::span<const Format* const> formats, const Format& format, io::FileSystem& files,
              const std::string& path, const RepairRequest& request)
      : formats_(formats),
        format_(format),
        files_(files),
        request_(request),
        open_{request.threads, request.max_memory_bytes, request.options} {
    report_.path = path;
    report_.format = format.name();
  }

  Result<RepairReport> run() {
    VARVE_TRY(hold_store());
    // A swap moves the working directory along with the original.
    const std::string name = io::split_path(report_.path).name;
    const bool is_entered = name == "." || name == "..";
    if (is_entered) {
      report_.path = path_;
    }
    if (!request_.backups.empty()) {
      VARVE_ASSIGN(RepairBackups found,
                   backups_for_repair(format_, files_, path_, request_.backups, open_));
      backups_ = std::move(found.all);
      are_backups_doubtful_ = found.is_doubtful;
      passed_over_ = std::move(found.passed_over);
      report_.backups_found = backups_.size();
    }
    VARVE_TRY(make_plan());
    plan_rewinds();
    plan_for_other_files();
    VARVE_TRY(check_for_removals());
    std::ranges::move(passed_over_, std::back_inserter(report_.consequences));
    if (report_.method == RepairMethod::none) {
      return std::move(report_);
    }
    if (is_entered && report_.method != RepairMethod::recover) {
      report_.consequences.push_back(
          {"follow_up", Harm::none, Bound::exact, 1,
           "your working directory will be in the original; enter " + path_ + " again"});
    }
    finish_plan();
    if (request_.dry_run) {
      report_.outcome = RepairOutcome::planned;
    } else if (!has_consent()) {
      report_.outcome = RepairOutcome::needs_consent;
    } else {
      VARVE_TRY(carry_out());
      VARVE_TRY(check_result());
      note_accepted_loss();
      report_.outcome = RepairOutcome::repaired;
    }
    return std::move(report_);
  }

 private:
  WriteRequest write_request(bool dry_run) const {
    return {request_.environment, request_.threads, request_.max_memory_bytes, dry_run,
            request_.options};
  }

  // Leaves `held_` unset if the store is missing.
  Result<void> hold_store() {
    if (const auto there = files_.identity_of(report_.path);
        !there && there.error().system_errno == ENOENT) {
      path_ = io::resolve_last_component(files_, report_.path);
      obstacle_ = there.error();
      return {};
    }
    VARVE_ASSIGN(model::HeldStore held, model::HeldStore::take(format_, files_, report_.path,
                                                               write_request(request_.dry_run)));
    path_ = held.path();
    held_.emplace(std::move(held));
    return {};
  }

  Result<model::SalvageTrial> try_salvage() const {
    VARVE_ASSIGN(auto source, model::SalvageSource::open(format_, files_, path_, salvage_));
    return model::try_salvage(format_, std::move(source), salvage_, nullptr);
  }

  // Unset if the store is too broken for a salvage.
  Result<std::optional<model::SalvageTrial>> first_trial() {
    if (!held_) {
      return std::nullopt;
    }
    salvage_ = {request_.environment, request_.threads, request_.max_memory_bytes, {}, {},
                request_.options};
    model::remember_intact_files(salvage_);
    for (const StoreBackup& backup : backups_) {
      std::string& copies = salvage_.options[model::k_fill_from_option];
      copies += (copies.empty() ? "" : std::string(1, model::k_value_separator)) + backup.path;
    }
    if (request_.skip_unreadable) {
      salvage_.options.emplace(model::k_skip_unreadable_option, "1");
    }
    auto trial = try_salvage();
    const auto is_to_blame = [&](const StoreBackup& backup) {
      return trial.error().path.starts_with(backup.path);
    };
    if (!trial && shows_broken_store(trial.error()) &&
        std::ranges::none_of(backups_, is_to_blame)) {
      obstacle_ = trial.error();
      return std::nullopt;
    }
    VARVE_TRY(trial);
    if (trial->report.verdict == Verdict::unknown) {
      return refuse_unknown_verdict(path_);
    }
    // In the wrong dialect a healthy store looks damaged, and a restore would seem to help.
    VARVE_ASSIGN(const model::OtherReading* const required,
                 model::required_reading(format_, files_, path_, salvage_, trial->faults.reading));
    if (required != nullptr) {
      return fail(ErrorCode::invalid_argument, "repair", model::advice_to_use(*required), path_);
    }
    return *std::move(trial);
  }

  Result<void> make_plan() {
    VARVE_ASSIGN(auto first, first_trial());
    report_.verdict = first ? first->report.verdict : Verdict::damaged;
    const bool looks_clean = first && is_clean_by_itself(*first);
    // Bytes that the store has proven also show whose backups these are.
    are_backups_doubtful_ = are_backups_doubtful_ && !(first && first->source->outcome().is_filled);
    if (are_backups_doubtful_ && !looks_clean) {
      return refuse_foreign_backups(report_.path, request_.backups);
    }
    if (first && is_created_again_empty(*first)) {
      VARVE_ASSIGN(const bool works, restore_over_empty_store());
      if (works) {
        return {};
      }
    }
    RepairWays ways(format_, files_, path_, salvage_, std::move(first), UnfinishedEnd::is_unknown);
    if (looks_clean) {
      return plan_for_clean_store(ways);
    }
    report_.verdict = worse(report_.verdict, Verdict::torn);
    return plan_for_damage(ways);
  }

  const StoreBackup* newest_good_backup() const {
    const auto newest = std::ranges::find(backups_, true, &StoreBackup::verified);
    return newest != backups_.end() && !are_backups_doubtful_ ? &*newest : nullptr;
  }

  bool lacks_records_of(const StoreBackup& backup, io::FileSystem& files) const {
    return compare_copies(format_, files, backup.path, path_, open_, {}) == model::Succession::lost;
  }

  // A log or an archive has no id, so a fill would take a new one for the old one without its end.
  // That would revive dropped records, and bring no consumer back.
  bool is_created_again_empty(const model::SalvageTrial& trial) const {
    const model::FormatDescriptor& rules = format_.descriptor();
    const StoreBackup* const newest = newest_good_backup();
    if (newest == nullptr || rules.entries.empty() || rules.job_queue != nullptr ||
        trial.source->outcome().verdict != Verdict::clean || trial.report.kept.records != 0 ||
        trial.report.set_aside.records != 0) {
      return false;
    }
    // A directory that was only emptied keeps its creation time, but not its consumers.
    const bool was_emptied =
        !newest->replaced_since &&
        std::ranges::count(model::intent_changes(format_, files_, newest->path, path_),
                           model::IntentChange::Kind::consumer_returns,
                           &model::IntentChange::kind) != 0;
    return (was_emptied || is_replaced_from_outside(format_, files_, path_, *newest)) &&
           lacks_records_of(*newest, files_);
  }

  // False if every backup is damaged.
  Result<bool> restore_over_empty_store() {
    // As for a missing store, the real one may be intact elsewhere.
    const RepairWay way{.kind = RepairWay::Kind::restore, .facts = {.discards_newer = true}};
    for (const StoreBackup& backup : backups_) {
      if (!backup.verified || backup.created_us == 0) {
        continue;
      }
      VARVE_ASSIGN(const bool works, adopt_intact_backup(way, backup));
      if (works) {
        report_.verdict = Verdict::damaged;
        std::erase_if(report_.consequences,
                      [](const Consequence& one) { return one.code == "newer_changes_lost"; });
        add_harm(loss_of_missing_store());
        report_.consequences.push_back(
            {"store_replaced", Harm::none, Bound::exact, 1,
             "an empty store has taken its place; to accept that one, take its next backup"});
        return true;
      }
    }
    return false;
  }

  // Refuses a store that verifies, but that other files with fewer records have replaced: only the
  // operator knows which of the two is wanted. The plan for a damaged one states that loss.
  Result<void> check_for_removals() {
    const StoreBackup* const newest = newest_good_backup();
    if (newest == nullptr || report_.method == RepairMethod::restore) {
      return {};
    }
    const bool stays_short =
        is_replaced_from_outside(format_, files_, path_, *newest) && plan_lacks_records_of(*newest);
    if (report_.harm() >= Harm::lost ||
        (trial_ && trial_->source->outcome().verdict != Verdict::clean)) {
      if (stays_short) {
        add_harm({"backup_has_more", Harm::lost, Bound::at_least, 0,
                  "the store was created again or replaced, and lacks records of " + newest->path +
                      "; unless that is intended, restore that backup instead"});
      }
      return {};
    }
    for (Consequence& one : warn_of_removals(format_, files_, path_, backups_, open_)) {
      if (one.code != "store_replaced") {
        report_.consequences.push_back(std::move(one));
      } else if (stays_short) {
        // These files are a repair's own, so the earlier replacement only gets a warning.
        if (!model::is_made_by_lossless_repair(files_, path_)) {
          return fail(ErrorCode::damaged, "repair", "the store verifies, but " + one.message,
                      report_.path);
        }
        one.message.insert(0, "the store has been repaired, but before that ");
        report_.consequences.push_back(std::move(one));
      }
    }
    return {};
  }

  // False if damage remains in view, which could pass for a loss.
  bool plan_lacks_records_of(const StoreBackup& backup) const {
    if (!trial_ || report_.method == RepairMethod::recover) {
      return lacks_records_of(backup, files_);
    }
    if (!trial_->source->is_copied_exactly()) {
      return false;
    }
    const auto filled = trial_->source->filled_files();
    return filled && lacks_records_of(backup, **filled);
  }

  // So that the store stays healthy after its original is deleted.
  void note_accepted_loss() const {
    if (report_.method == RepairMethod::restore ||
        has_code(report_.consequences, "backup_has_more") ||
        (!report_.original.empty() && !model::is_made_by_lossless_repair(files_, path_))) {
      note_placement(format_, files_, path_);
    }
  }

  Result<void> plan_for_clean_store(RepairWays& ways) {
    VARVE_ASSIGN(StoreCondition found, examine_store(format_, files_, path_, open_, false));
    report_.verdict = found.verdict;
    if (found.verdict == Verdict::unknown) {
      return refuse_unknown_verdict(path_);
    }
    if (found.verdict == Verdict::torn && held_ && held_->guard().is_recoverable() &&
        ways.all()[ways.choice_of_salvage().index].kind != RepairWay::Kind::unproven) {
      report_.method = RepairMethod::recover;
      return {};
    }
    if (are_backups_doubtful_ && found.verdict != Verdict::clean) {
      return refuse_foreign_backups(report_.path, request_.backups);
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
    VARVE_TRY(compare_with_backups(ways));
    if (report_.method == RepairMethod::none) {
      std::ranges::move(found.warnings, std::back_inserter(report_.consequences));
    } else {
      report_.verdict = Verdict::damaged;
    }
    return {};
  }

  // Whether a clean archive would only get unproven rows that an earlier repair or restore has
  // given up. It may still have lost its end since, which the newest backup would then show.
  bool offers_abandoned_rows(const RepairWay& way, const RepairWay& proven) const {
    if (!format_.descriptor().log.sparse || !way.trial || !proven.trial ||
        has_code(proven.consequences, "start_lost")) {
      return false;
    }
    const bool extends_end = last_kept_seq(way.trial->report) > last_kept_seq(proven.trial->report);
    return std::ranges::none_of(backups_, [&](const StoreBackup& backup) {
      return std::ranges::count(way.trial->source->outcome().used_copies, backup.path) != 0 &&
             (!backup.replaced_since || (extends_end && &backup == &backups_.front()));
    });
  }

  // Whether the way only takes records from before a replacement that a later backup has accepted.
  bool undoes_accepted_replacement(const RepairWay& way) const {
    const StoreBackup* const newest = newest_good_backup();
    if (!way.trial || newest == nullptr || newest->replaced_since) {
      return false;
    }
    const auto& used = way.trial->source->outcome().used_copies;
    return std::ranges::all_of(backups_,
                               [&](const StoreBackup& backup) {
                                 return std::ranges::count(used, backup.path) == 0 ||
                                        is_replaced_from_outside(format_, files_, path_, backup);
                               }) &&
           !lacks_records_of(*newest, files_);
  }

  // A store that has lost its last segment is clean, and only a backup shows the loss.
  Result<void> compare_with_backups(RepairWays& ways) {
    if (are_backups_doubtful_) {
      report_.consequences.push_back({"backups_unused", Harm::none, Bound::exact, backups_.size(),
                                      "the backups were made from another path, and nothing shows "
                                      "that they are this store's"});
      return {};
    }
    const RepairWay& best = ways.all()[ways.choice_of_salvage().index];
    if (best.kind == RepairWay::Kind::unproven && best.facts.is_counted &&
        !undoes_accepted_replacement(best)) {
      if (!is_restored_on_purpose(format_, files_, path_, backups_, open_) &&
          !offers_abandoned_rows(best, ways.all().front())) {
        adopt_salvage(ways, best);
      }
      return {};
    }
    VARVE_ASSIGN(const StoreBackup* const newest,
                 backup_with_lost_records(format_, files_, path_, backups_, open_, passed_over_));
    if (newest == nullptr) {
      if (const RepairWay& last = ways.all().back(); puts_back_side_file(last, best)) {
        adopt_salvage(ways, last);
      }
      return {};
    }
    VARVE_ASSIGN(const model::Kinship kinship, kinship_of(format_, files_, path_, *newest, open_));
    if (kinship == model::Kinship::ahead && newest->created_us != 0) {
      ways.weigh_restore_of_superset();
      VARVE_ASSIGN(const bool works, adopt_restore(ways.all().back(), *newest));
      if (works) {
        return {};
      }
    }
    return refuse_lost_records(report_.path, *newest);
  }

  // Each round takes a way, rules one out, or finds that one loses records after all.
  Result<void> plan_for_damage(RepairWays& ways) {
    auto backup = backups_.begin();
    for (;;) {
      backup = std::find_if(backup, backups_.end(), [](const StoreBackup& one) {
        return one.verified && one.created_us != 0;
      });
      if (backup != backups_.end()) {
        ways.weigh_restore(backup->path);
      } else {
        ways.withdraw_restore();
      }
      const model::RepairChoice choice = ways.choice();
      const RepairWay& way = ways.all()[choice.index];
      if (!choice.is_recommended) {
        return restore_other_history(way);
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
      adopt_salvage(ways, completer != ways.all().end() ? *completer : way);
      const auto checked = check_salvage();
      if (checked || !shows_broken_store(checked.error())) {
        return checked;
      }
      obstacle_ = checked.error();
      ways.rule_out(choice.index);
    }
  }

  // A way that states no loss must also pass the comparison that a clean store gets.
  const StoreBackup* backup_with_more_than(const RepairWay& way) const {
    if (!way.trial || way.facts.lost.count + way.facts.lost.unknown_parts != 0) {
      return nullptr;
    }
    // Damage that remains in view could pass for a loss.
    const model::SalvageSource& source = *way.trial->source;
    if (!source.is_copied_exactly() && way.trial->report.verdict > Verdict::torn &&
        way.trial->report.missing_bytes() != 0) {
      return nullptr;
    }
    // So could a byte of a document's header or journal that only the salvage corrects.
    if (!source.is_copied_exactly() && format_.descriptor().entries.empty()) {
      return nullptr;
    }
    const auto filled = source.filled_files();
    return filled ? backup_with_more_than_store_on(**filled) : nullptr;
  }

  const StoreBackup* backup_with_more_than_store_on(io::FileSystem& files) const {
    std::vector<Consequence> ignored;
    return backup_with_lost_records(format_, files, path_, backups_, open_, ignored)
        .value_or(nullptr);
  }

  // Where the format cannot count what a restore discards, this is the most that it can be.
  void state_intact_records(const RepairWay& best) {
    const auto lost =
        std::ranges::find(report_.consequences, "newer_changes_lost", &Consequence::code);
    const std::uint64_t count =
        best.trial ? best.trial->report.kept.records + best.trial->report.set_aside.records : 0;
    if (lost != report_.consequences.end() && count != 0 && !format_.descriptor().entries.empty()) {
      lost->message += "; that is up to " + model::count_of(count, "intact record");
    }
  }

  Result<void> check_salvage() const {
    // The way that holds them has failed its dry run.
    if (has_code(report_.consequences, "jobs_run_again") ||
        has_code(report_.consequences, "jobs_may_run_again")) {
      return fail(ErrorCode::damaged, "repair", "the jobs that could run again cannot be held");
    }
    return held_ && trial_ ? held_->check(*trial_) : Result<void>();
  }

  // The last resort, since a restore or a document's salvage parts a store from its own backups.
  Result<void> restore_other_history(const RepairWay& best) {
    const RepairWay way{.kind = RepairWay::Kind::restore,
                        .facts = {.discards_newer = true, .is_unproven = true}};
    for (const StoreBackup* const backup : parted_) {
      VARVE_ASSIGN(const bool works, adopt_intact_backup(way, *backup));
      if (works) {
        std::erase_if(passed_over_,
                      [](const Consequence& one) { return one.code == "backup_unrelated"; });
        return {};
      }
    }
    return refuse_hopeless(best);
  }

  std::unexpected<Error> refuse_hopeless(const RepairWay& way) const {
    std::string why = obstacle_
                          ? obstacle_->message
                          : "every salvage may give wrong values, or a store that does not open";
    why += backups_.empty() ? "; pass --backups DIR if you have any"
                            : "; none of the backups can be restored";
    if (!obstacle_ && way.trial) {
      why += fmt::format(", and otherwise see what `varve salvage {}` can save",
                         base::shell_word(report_.path));
    }
    return fail(ErrorCode::damaged, "repair",
                "the store cannot be repaired, and is unchanged: " + why, report_.path);
  }

  void adopt_salvage(const RepairWays& ways, const RepairWay& way) {
    VARVE_ASSERT(way.trial);
    trial_ = way.trial;
    if (!trial_) {
      return;
    }
    const model::FillOutcome& fill = trial_->source->outcome();
    report_.consequences = way.consequences;
    // The bounds of a gap may be all that is known of the amount.
    if (const auto gaps = std::ranges::find(report_.consequences, "gaps", &Consequence::code);
        gaps != report_.consequences.end() && gaps->items.size() == 1) {
      gaps->message += " (" + *gaps->items.front().as_text() + ')';
    }
    if (format_.descriptor().log.sparse && has_code(way.consequences, "records_lost") &&
        trial_->report.lost.records == 0 && trial_->report.unknown_records == 0 &&
        trial_->report.set_aside.records == 0) {
      report_.consequences.push_back({"loss_unproven", Harm::none, Bound::exact, 1,
                                      "no row is known to be missing, so the gap may be empty"});
    }
    report_.needs = model::consent_needed(way.facts);
    report_.method = fill.is_filled ? RepairMethod::fill : RepairMethod::salvage;
    if (ways.is_recovery(way) && held_ && held_->guard().is_recoverable()) {
      report_.method = RepairMethod::recover;
    }
    report_.backups_used.clear();
    report_.backup_time_us.reset();
    for (const StoreBackup& backup : backups_) {
      // A format that takes jobs or entries instead of bytes names their backup only to people.
      const auto names_it = [&backup](const Consequence& one) {
        return base::lists_word("jobs_recovered results_recovered entries_from_backup", one.code) &&
               one.message.contains(backup.path);
      };
      if (std::ranges::count(fill.used_copies, backup.path) != 0 ||
          std::ranges::any_of(way.consequences, names_it)) {
        report_.method = RepairMethod::fill;
        use_backup(backup);
      }
    }
    if (way.facts.keeps_nothing) {
      add_harm(
          {"nothing_kept", Harm::lost, Bound::at_least, 0, "the repaired store will be empty"});
    }
    trial_->faults.drop_damaged_settings();
    for (const auto& [file, code] : trial_->faults.damaged_settings) {
      add_harm({"settings_lost", Harm::changed, Bound::at_least, 0,
                file + " is damaged and is left out, so every pause and limit ends"});
    }
    for (const auto& [code, message] : trial_->faults.beyond_salvage) {
      add_harm({"fault_remains", Harm::delayed, Bound::exact, 1, "a fault remains: " + message});
    }
    if (fill.has_unreadable) {
      report_.consequences.push_back({"bad_sectors", Harm::none, Bound::at_least, 1,
                                      "the disk cannot read some sectors; check it (dmesg, "
                                      "smartctl) before you use it again"});
    }
  }

  void add_harm(Consequence consequence) {
    report_.consequences.push_back(std::move(consequence));
    report_.needs.harm = true;
  }

  // Older backups follow newer ones.
  void use_backup(const StoreBackup& backup) {
    report_.backups_used.push_back(backup.path);
    report_.backup_time_us = static_cast<std::int64_t>(backup.created_us);
  }

  Result<Restored> restore_from(const std::string& backup, bool dry_run) {
    // A missing store may have come back since the plan was made, with its volume.
    RestoreRequest request{backup, path_, held_.has_value(), write_request(dry_run)};
    request.carries_over = true;
    request.guard = held_ ? &held_->guard() : nullptr;
    return restore(formats_, files_, request);
  }

  // False if the backup is damaged, or of another store or history.
  Result<bool> adopt_restore(const RepairWay& way, const StoreBackup& backup) {
    const model::Kinship kinship =
        kinship_of(format_, files_, path_, backup, open_).value_or(model::Kinship::unknown);
    if (kinship == model::Kinship::parted && backup.is_of_this_path) {
      parted_.push_back(&backup);
    }
    if (model::is_refuted(kinship)) {
      passed_over_.push_back({"backup_unrelated", Harm::none, Bound::exact, 1,
                              backup.path + " is passed over, because it is of another history"});
      return false;
    }
    return adopt_intact_backup(way, backup);
  }

  // False if the backup is damaged.
  Result<bool> adopt_intact_backup(const RepairWay& way, const StoreBackup& backup) {
    auto tried = restore_from(backup.path, true);
    if (!tried && (shows_broken_store(tried.error()) || model::is_unreadable(tried.error()))) {
      passed_over_.push_back({"backup_damaged", Harm::none, Bound::exact, 1,
                              backup.path + " is passed over, because it is damaged; `varve "
                                            "salvage` with -o can save its intact records"});
      return false;
    }
    VARVE_TRY(tried);
    report_.method = RepairMethod::restore;
    report_.needs = model::consent_needed(way.facts);
    report_.consequences = std::move(tried->consequences);
    if (const auto torn =
            std::ranges::find(report_.consequences, "backup_torn", &Consequence::code);
        torn != report_.consequences.end()) {
      torn->message =
          "the backup ends in an unfinished write, so the restored store is salvaged too; you can "
          "delete the copy " +
          report_.path + ".before-salvage-TIME that this leaves";
    }
    std::ranges::copy_if(way.consequences, std::back_inserter(report_.consequences),
                         [](const Consequence& one) { return one.count != 0; });
    // Such as of a loss that the store already had when it was backed up.
    std::ranges::copy(examine_store(format_, files_, backup.path, open_, true)
                          .value_or(StoreCondition())
                          .warnings,
                      std::back_inserter(report_.consequences));
    if (const auto root = files_.open_directory(path_);
        !held_ || (root && model::is_vacant(**root).value_or(false))) {
      // The store may be intact elsewhere, so no unattended --yes must put an older one here.
      report_.needs.discard_newer = true;
      add_harm(loss_of_missing_store());
    }
    report_.backups_used.clear();
    use_backup(backup);
    return true;
  }

  void plan_for_other_files() {
    const bool copies_them =
        report_.method == RepairMethod::fill || report_.method == RepairMethod::salvage;
    if (!copies_them || !trial_ || has_code(report_.consequences, "unreadable_bytes")) {
      return;
    }
    if (const auto found = unreadable_other_files(format_, files_, path_, *trial_);
        !found.empty()) {
      add_harm({"unreadable_bytes",
                Harm::lost,
                Bound::at_least,
                0,
                "the disk cannot read a part of " + model::count_of(found.size(), "file") +
                    " outside the log, such as " + found.front(),
                {found.begin(), found.end()}});
    }
  }

  // A restore brings the backup's places instead.
  void plan_rewinds() {
    const model::IntentRules* const rules = format_.descriptor().intent;
    if (rules == nullptr || rules->lost_places == nullptr ||
        report_.method == RepairMethod::restore) {
      return;
    }
    if (const auto root = files_.open_directory(path_)) {
      rewinds_ = rules->lost_places(**root);
    }
    std::erase_if(rewinds_, [this](const model::LostPlace& place) {
      return report_.method == RepairMethod::fill && trial_ && trial_->source->alters(place.file);
    });
    for (const model::LostPlace& place : rewinds_) {
      std::erase_if(report_.consequences, [&](const Consequence& one) {
        return one.code == "warning" && one.message.starts_with(place.file);
      });
      add_harm({"consumer_rewound", Harm::changed, Bound::at_least, 0,
                "consumer " + place.consumer +
                    " has lost its place, so it continues at the first record"});
    }
    if (!rewinds_.empty() && report_.method == RepairMethod::none) {
      report_.method = RepairMethod::recover;
      report_.verdict = Verdict::damaged;
      only_rewinds_ = true;
    }
  }

  void finish_plan() {
    std::ranges::stable_sort(report_.consequences, std::greater(), &Consequence::harm);
    report_.needs.harm = report_.needs.harm || report_.harm() != Harm::none;
    std::string& command = report_.command;
    command = "varve repair " + base::shell_word(report_.path);
    if (!request_.backups.empty()) {
      command += " --backups " + base::shell_word(request_.backups);
    }
    for (const auto& [name, value] : request_.options) {
      command += " --" + name + ' ' + base::shell_word(value);
    }
    if (request_.max_memory_bytes != RepairRequest().max_memory_bytes) {
      command += fmt::format(" --max-memory {}", request_.max_memory_bytes);
    }
    command += report_.needs.harm ? " --yes" : "";
    command += report_.needs.discard_newer ? " --discard-newer" : "";
    command += report_.needs.unproven ? " --accept-unproven" : "";
  }

  bool has_consent() {
    report_.outcome = RepairOutcome::planned;
    if (!request_.consent.covers(report_.needs)) {
      return request_.confirm && request_.confirm(report_);
    }
    if (request_.announce) {
      request_.announce(report_);
    }
    return true;
  }

  Result<void> carry_out() {
    if (report_.method == RepairMethod::recover) {
      // A recovery takes the writer's lock, and refuses a store that is more than torn by then.
      held_.reset();
      if (!only_rewinds_) {
        VARVE_TRY(format_.recover(files_, path_, write_request(false)));
      }
    } else if (report_.method == RepairMethod::restore) {
      VARVE_ASSIGN(const Restored done, restore_from(report_.backups_used.front(), false));
      report_.original = done.original;
    } else if (held_ && trial_) {
      VARVE_ASSIGN(const model::SalvagedInPlace done, held_->replace(*trial_));
      report_.original = done.original;
      report_.lost_and_found = done.report.lost_and_found;
      // A failing disk may have lost more sectors since the plan was made.
      for (const Consequence& one : done.report.consequences) {
        if (one.code == "unreadable_bytes" && !has_code(report_.consequences, one.code)) {
          report_.consequences.insert(report_.consequences.begin(), one);
        }
      }
    }
    held_.reset();
    if (report_.method == RepairMethod::restore) {
      finish_restored_store();
    }
    for (const model::LostPlace& place : rewinds_) {
      WriteRequest rewind = write_request(false);
      rewind.options.emplace(place.rewind_option, place.consumer);
      auto rewound = format_.recover(files_, path_, rewind);
      if (!rewound) {
        rewound.error().message.insert(0, "the log is repaired, but its consumer is not: ");
      }
      VARVE_TRY(rewound);
    }
    return {};
  }

  // A backup verifies although it ends as after a crash, or has a document's invalid header. The
  // restore has already given up whatever may have followed that end, so no new consent is needed.
  // If this fails, check_result() reports the fault.
  void finish_restored_store() const {
    const auto found = examine_store(format_, files_, path_, open_, true);
    if (!found || (found->verdict == Verdict::clean && found->warnings.empty())) {
      return;
    }
    RepairRequest rest = request_;
    rest.backups.clear();
    rest.consent = {};
    rest.announce = nullptr;
    rest.confirm = [](const RepairReport& plan) {
      const auto is_of_an_end = [](const Consequence& one) {
        return one.harm == Harm::none || (one.code == "records_lost" && one.count == 0) ||
               base::lists_word("end_unproven end_lost start_lost nothing_kept changes_undone",
                                one.code);
      };
      return !plan.needs.discard_newer && !plan.needs.unproven &&
             (plan.verdict == Verdict::torn ||
              std::ranges::all_of(plan.consequences, is_of_an_end));
    };
    std::ignore = repair_store(formats_, format_, files_, path_, rest);
  }

  // Each method has read back what it wrote. This adds the files around the log, in their place.
  Result<void> check_result() {
    auto found = examine_store(format_, files_, path_, open_, true);
    if (!found) {
      found.error().message.insert(0, "the store was repaired, but could not be checked: ");
    }
    VARVE_TRY(found);
    if (found->verdict != Verdict::clean && !has_code(report_.consequences, "fault_remains")) {
      report_.consequences.push_back(
          {"fault_remains", Harm::delayed, Bound::exact, 1,
           "a fault remains: " + found->first_error.value_or(Finding()).message});
    }
    // The damage may have kept the plan from comparing the store with its backups.
    if (report_.harm() < Harm::lost) {
      if (const StoreBackup* const backup = backup_with_more_than_store_on(files_)) {
        report_.consequences.insert(report_.consequences.begin(), loss_shown_by(backup->path));
      }
    }
    return {};
  }

  std::span<const Format* const> formats_;
  const Format& format_;
  io::FileSystem& files_;
  const RepairRequest& request_;
  OpenOptions open_;
  RepairReport report_;
  std::string path_;  // does not end in a link
  std::optional<model::HeldStore> held_;
  std::vector<StoreBackup> backups_;
  bool are_backups_doubtful_ = false;         // see RepairBackups
  SalvageRequest salvage_;                    // of every dry run
  std::optional<model::SalvageTrial> trial_;  // of the plan
  std::optional<Error> obstacle_;             // why no salvage works
  std::vector<Consequence> passed_over_;
  std::vector<const StoreBackup*> parted_;  // of this path, but of another history
  std::vector<model::LostPlace> rewinds_;
  bool only_rewinds_ = false;
};

}  // namespace

Result<RepairReport> repair_store(std::span<const Format* const> formats, const Format& format,
                                  io::FileSystem& files, const std::string& path,
                                  const RepairRequest& request) {
  return StoreRepair(formats, format, files, path, request).run();
}

}  // namespace varve::store
