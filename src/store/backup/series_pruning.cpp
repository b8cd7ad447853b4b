// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/series_pruning.hpp"

#include <algorithm>
#include <cerrno>
#include <ranges>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/files/staging_directory.hpp"
#include "model/repair_advice.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_pins.hpp"
#include "store/backup/series_survey.hpp"

namespace varve::store {

namespace {

constexpr std::string_view k_hold_text =
    "This backup may be the last copy of records that the store has lost.\n"
    "`varve backup --keep-last` does not remove it while this file exists.\n";
constexpr std::string_view k_accepted_text =
    "The loss for which this backup is kept was accepted, or its records were fetched again.\n"
    "`varve verify --max-age` does not report it while this file exists.\n";

class SeriesPruning {
 public:
  // `newest` is the new backup, or the store if there is none.
  SeriesPruning(const SeriesRun& run, const std::string& newest)
      : run_(run), newest_(newest), survey_(run, newest) {}

  Result<Pruned> prune(SparedParts& parts) {
    survey_.mark_last_of_periods(true);
    const std::vector<BackupFate> plan = survey_.survey(run_.series.keep_last, parts);
    Pruned out;
    // A later run is pruning, and half a backup may have passed for a loss in the survey.
    if (std::ranges::any_of(run_.earlier,
                            [this](const SeriesEntry& one) { return is_gone(one.name); })) {
      return out;
    }
    if (std::string warning = survey_.newer_data_warning(); !warning.empty()) {
      out.warnings.push_back(std::move(warning));
    }
    bool may_remove = true;
    // Every hold is durable before a backup goes that was the evidence for it.
    for (std::size_t i = 0; i < plan.size(); ++i) {
      const std::string& name = run_.earlier[i].name;
      const bool is_accepted = is_held_for_accepted_loss(i, plan[i]);
      if (!run_.request.dry_run) {
        if (const auto marked = update_notes(i, plan[i], is_accepted);
            !marked && std::exchange(may_remove, false)) {
          out.warnings.push_back("no backup was removed, because " + name + " cannot be marked (" +
                                 marked.error().text() + ")");
        }
      }
      if (const std::string why = why_kept(plan[i], survey_.facts(i), survey_.surveyed(i));
          !why.empty() && !(is_accepted && is_silent_once_accepted(plan[i]))) {
        out.warnings.push_back(base::format("{} is kept: {}", name, why));
      }
    }
    // Oldest first, so that after a crash each backup that is left still has its successor.
    for (std::size_t i = plan.size(); i-- > 0;) {
      if (plan[i] == BackupFate::remove && may_remove) {
        const std::string& name = run_.earlier[i].name;
        if (!run_.request.dry_run) {
          if (is_pinned(run_.files, place_of(name))) {
            may_remove = keep_pinned(i).has_value();
            continue;
          }
          // The new backup may have filled the disk.
          if (auto removed = remove(name); !removed && !is_gone(name)) {
            removed.error().message.insert(
                0, "the new backup is complete, but " + name + " could not be removed: ");
            return std::unexpected(std::move(removed).error());
          }
        }
        out.removed.push_back(place_of(name));
      }
    }
    return out;
  }

  std::vector<std::string> spare() {
    // The newest verified backup stays, since there is no new one to take its place.
    const std::uint64_t keep = std::max<std::uint64_t>(run_.series.keep_last.value_or(0), 2);
    survey_.mark_last_of_periods(false);
    SparedParts parts(run_.format, run_.files, run_.open_options(),
                      store_path(run_.files, newest_));
    const std::vector<BackupFate> plan = survey_.survey(keep, parts);
    std::vector<std::string> out;
    for (std::size_t i = 0; i < plan.size(); ++i) {
      if (plan[i] == BackupFate::remove) {
        out.push_back(place_of(run_.earlier[i].name));
      }
    }
    return out;
  }

  Result<void> thin() {
    for (const std::size_t i : survey_.survey_unverified() | std::views::reverse) {
      if (const std::string& name = run_.earlier[i].name; !is_pinned(run_.files, place_of(name))) {
        VARVE_TRY(remove(name));
      }
    }
    return {};
  }

 private:
  std::string place_of(const std::string& name) const { return run_.place_of(name); }

  bool is_gone(const std::string& name) const {
    const auto found = run_.home->identity_of(name);
    return !found && found.error().system_errno == ENOENT;
  }

  bool is_held_for_accepted_loss(std::size_t index, BackupFate fate) const {
    const SeriesEntry& entry = run_.earlier[index];
    return is_held(fate, survey_.facts(index)) &&
           ((entry.is_accepted && entry.held) || survey_.is_loss_accepted(entry.name));
  }

  // Cron would mail the warning about an accepted loss every few minutes.
  bool is_silent_once_accepted(BackupFate fate) const {
    return run_.series.thins_by_age() &&
           (fate == BackupFate::last_copy || fate == BackupFate::before_replacement);
  }

  // An empty text removes the note.
  Result<void> set_note(const std::string& name, std::string_view note,
                        std::string_view text) const {
    VARVE_ASSIGN(const auto top, run_.home->open_directory(name));
    if (!text.empty()) {
      return write_backup_note(*top, note, text);
    }
    VARVE_TRY(top->remove_file(note));
    return top->sync();
  }

  Result<void> mark_checked(const std::string& name) const {
    VARVE_ASSIGN(const std::string text, survey_.checked_text(name));
    return set_note(name, k_checked_name, text);
  }

  // Whether this run's comparison has to stand in for the one before the backup's removal.
  bool has_lasting_check(std::size_t index, bool stays_held) const {
    // The store has its records again, but its successor still lacks them, and by then a drop or a
    // flush may hide that they have returned.
    if (run_.earlier[index].held && !stays_held) {
      return true;
    }
    // Across the backups that are removed meanwhile, a move would look like a loss.
    return (run_.series.thins_by_age() || survey_.facts(index).is_last_understood) &&
           survey_.surveyed(index).is_compared && is_superseded(survey_.facts(index));
  }

  Result<void> update_notes(std::size_t index, BackupFate fate, bool is_accepted) const {
    const SeriesEntry& entry = run_.earlier[index];
    const bool held = is_held(fate, survey_.facts(index));
    // An acceptance lasts only as long as its hold, so it goes first.
    const bool stays_accepted = entry.is_accepted && entry.held && held;
    if (entry.is_accepted && !stays_accepted) {
      VARVE_TRY(set_note(entry.name, k_accepted_name, ""));
    }
    if (fate != BackupFate::remove && has_lasting_check(index, held)) {
      VARVE_TRY(mark_checked(entry.name));
    }
    if (held != entry.held) {
      VARVE_TRY(set_note(entry.name, k_hold_name, held ? k_hold_text : ""));
    }
    if (is_accepted && !stays_accepted) {
      VARVE_TRY(set_note(entry.name, k_accepted_name, k_accepted_text));
    }
    return {};
  }

  // Its successors may go before it does, so this run's comparison has to last.
  Result<void> keep_pinned(std::size_t index) const {
    if (!survey_.surveyed(index).is_compared) {
      return {};
    }
    return mark_checked(run_.earlier[index].name);
  }

  Result<void> remove(const std::string& name) const {
    VARVE_ASSIGN(const auto staging,
                 model::StagingDirectory::create(run_.files, run_.environment, place_of(name)));
    VARVE_TRY(run_.home->rename(name, staging->directory(), model::k_staged_backup));
    VARVE_TRY(staging->directory().sync());
    return run_.home->sync();
  }

  // Empty if nothing needs saying.
  std::string why_kept(BackupFate fate, const BackupFacts& facts,
                       const SeriesSurvey::Surveyed& surveyed) const {
    // A damaged backup may number its records wrongly, so it proves no loss.
    switch (fate == BackupFate::last_copy && !facts.verified ? BackupFate::before_replacement
                                                             : fate) {
      case BackupFate::in_use:
        if (facts.use == BackupFacts::Use::of_another_store) {
          return "it is of another store, whose only copy it may be; rename it to keep it for "
                 "good, or delete it";
        }
        return facts.use == BackupFacts::Use::has_other_files ? "files were added to it"
                                                              : "it was written to";
      case BackupFate::unchecked:
        // No later run will understand it either.
        if (!facts.verified && surveyed.error.code == ErrorCode::unsupported) {
          return "this build cannot compare it with later backups (" + surveyed.error.reason +
                 "); rename it to keep it for good, or delete it";
        }
        return "it could not be checked (" + surveyed.error.text() + ")";
      case BackupFate::last_intact:
        return "it has the last intact " + facts.intact_part +
               (facts.part_is_missing
                    ? ", which the store has lost; `" + model::repair_command(run_.path) +
                          " --backups " + base::shell_word(run_.series.directory) +
                          "` puts that back, or delete this backup"
                    : "; see `varve verify " + base::shell_word(run_.path) + '`');
      case BackupFate::last_key:
        return "it has the key " + facts.lost_key + ", which the store now lacks; `" +
               model::repair_command(run_.path) + " --backups " +
               base::shell_word(run_.series.directory) +
               "` puts that back, or delete this backup if the key is kept elsewhere";
      case BackupFate::last_copy:
        return "it has records that the store has lost since; rename it to keep it for good, or "
               "delete it";
      case BackupFate::before_replacement:
        if (surveyed.has_lost_newer_data) {
          return "it has data of a later release, which the store no longer has; rename it to keep "
                 "it for good, or delete it";
        }
        return "it may have records that the store has lost, because the store was damaged, "
               "repaired or replaced since; rename it to keep it for good, or delete it";
      default:
        return {};
    }
  }

  const SeriesRun& run_;
  std::string newest_;
  SeriesSurvey survey_;
};

}  // namespace

std::string SeriesRun::place_of(const std::string& name) const {
  return io::join(series.directory, name);
}

OpenOptions SeriesRun::open_options() const {
  return {request.threads, request.max_memory_bytes, request.options};
}

Result<void> write_backup_note(io::Directory& top, std::string_view note, std::string_view text) {
  VARVE_ASSIGN(const auto file, top.open_file(note, io::OpenMode::create));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  VARVE_TRY(file->sync());
  return top.sync();
}

Result<Pruned> prune_series(const SeriesRun& run, const std::string& newest, SparedParts& parts) {
  return SeriesPruning(run, newest).prune(parts);
}

Result<void> thin_unverified(const SeriesRun& run, const std::string& newest) {
  return SeriesPruning(run, newest).thin();
}

std::vector<std::string> spare_backups(const SeriesRun& run) {
  return SeriesPruning(run, run.path).spare();
}

}  // namespace varve::store
