// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/inspect/verify_backups.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <optional>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "engine/replace/store_history.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "model/missing_product.hpp"
#include "model/newer_data.hpp"
#include "model/repair_advice.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/backup_verdict.hpp"
#include "store/backup/spared_parts.hpp"
#include "store/open.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"
#include "verbs/inspect/verify_text.hpp"

namespace varve::cli {

namespace {

// The backups of one store.
struct MonitoredSeries {
  store::SeriesEntry newest;
  std::vector<store::SeriesEntry> older = {};  // the newest first
};

struct BackupProblem {
  const char* code;
  std::string message;
};

// Unset if a catalogue cannot be read.
std::optional<model::Changes> changes_between_backups(io::FileSystem& files,
                                                      const std::string& earlier,
                                                      const std::string& later) {
  const auto then = model::read_catalogue(files, earlier);
  const auto now = model::read_catalogue(files, later);
  if (!then || !now) {
    return std::nullopt;
  }
  return model::changes_between(then->history, now->history);
}

// Whether the files that `entry` has copied are still at its origin, and are not those at `other`.
// Stores that were created within one tick of the clock would otherwise pass for one that has
// moved.
bool has_stayed(io::FileSystem& files, const store::SeriesEntry& entry, const std::string& other) {
  const io::SplitPath place = io::split_path(entry.origin);
  const auto home = files.open_directory(place.parent);
  const auto here = files.identity_of(entry.origin);
  const auto there = files.identity_of(other);
  return home && here && !(there && there->same_object(*here)) &&
         io::birth_of(**home, place.name) == entry.seen.birth;
}

// Stores of one name differ by their paths. One that was moved keeps its files and continues under
// its new path, so its earlier backups are not expected to be recent.
Result<std::vector<MonitoredSeries>> group_backups(io::FileSystem& files,
                                                   const std::string& directory) {
  VARVE_ASSIGN(const auto entries, store::list_series(files, directory));
  std::vector<MonitoredSeries> all;
  for (const store::SeriesEntry& entry : entries) {
    const std::string place = io::join(directory, entry.name);
    if (auto opened = files.open_directory(place);
        !opened && opened.error().system_errno == EACCES) {
      opened.error().message += "; run this as root, or as the user who made the backups";
      return std::unexpected(std::move(opened).error());
    }
    const auto has_same_path = [&entry](const MonitoredSeries& one) {
      return one.newest.stem == entry.stem &&
             (one.newest.origin == entry.origin || one.newest.origin.empty());
    };
    const auto was_moved_to = [&](const MonitoredSeries& one) {
      if (one.newest.stem != entry.stem) {
        return false;
      }
      const auto changes =
          changes_between_backups(files, place, io::join(directory, one.newest.name));
      return entry.origin.empty() || (changes && !changes->has_unrecorded_change &&
                                      !has_stayed(files, entry, one.newest.origin));
    };
    auto series = std::ranges::find_if(all, has_same_path);
    if (series == all.end()) {
      series = std::ranges::find_if(all, was_moved_to);
    }
    if (series == all.end()) {
      all.push_back({entry});
    } else {
      series->older.push_back(entry);
    }
  }
  std::ranges::sort(all, {}, [](const MonitoredSeries& one) { return one.newest.name; });
  return all;
}

Result<void> require_intact_backup(Session& session, const std::string& place) {
  VARVE_ASSIGN(const Target target, locate_target(session, place));
  VARVE_ASSIGN(const auto view, store::open_view(*target.format, session.context().files,
                                                 target.path, open_options(target)));
  VerifyRequest request;
  request.quick = session.has("quick");
  request.threads = target.threads;
  store::BackupVerdict findings(*target.format);
  VARVE_ASSIGN(const VerifyReport report, view->verify(request, findings));
  if (!findings.is_good(report.verdict)) {
    return fail(
        ErrorCode::damaged, findings.has_newer_data() ? reasons::k_newer_data : "backup-unverified",
        report.verdict <= Verdict::torn ? "it lacks records"
                                        : base::format("it is {}", to_text(report.verdict)));
  }
  if (findings.was_written_to()) {
    return fail(ErrorCode::damaged, "backup-unverified",
                "a program has written to it, so it cannot be restored");
  }
  return {};
}

// `backup` is kept for this reason, and `repair` is the command that brings back what it has.
BackupProblem unexplained_loss(const store::SeriesEntry& backup, const std::string& reason,
                               const std::string& repair) {
  return {"unexplained_loss",
          base::format("{} is kept, because it {}; to accept that, rename or delete it; otherwise "
                       "run `{}`, follow its advice, and take the next backup",
                       backup.name, reason, repair)};
}

// For the store of which `place` is a backup. An old or unreadable catalogue does not name it.
std::string origin_for_advice(io::FileSystem& files, const std::string& place) {
  const auto catalogue = model::read_catalogue(files, place);
  return catalogue && !catalogue->origin.empty() ? catalogue->origin : "STORE";
}

std::string repair_command_for(io::FileSystem& files, const std::string& place) {
  return model::repair_command(origin_for_advice(files, place)) + " --backups " +
         shell_word(io::split_path(place).parent);
}

// What pruning keeps an older backup for, although the newest verifies.
std::vector<BackupProblem> lost_parts(io::FileSystem& files, const Target& target,
                                      const std::string& place, const MonitoredSeries& series) {
  std::vector<BackupProblem> problems;
  store::SparedParts parts(*target.format, files, open_options(target), target.path);
  for (const store::SeriesEntry& older : series.older) {
    store::BackupFacts facts{.verified = older.verified};
    const std::string backup = io::join(io::split_path(place).parent, older.name);
    const Result<void> compared = parts.add_older(store::store_path(files, backup), facts);
    // No repair accepts the loss of a key.
    if (!facts.lost_key.empty()) {
      problems.push_back(
          unexplained_loss(older, "has the key " + facts.lost_key + ", which the store now lacks",
                           repair_command_for(files, place)));
    }
    if (!compared || !older.verified || older.held || facts.intact_part.empty()) {
      continue;
    }
    const auto changes = changes_between_backups(files, backup, place);
    if (!changes || changes->cause != model::Changes::Cause::accepted) {
      problems.push_back(unexplained_loss(older, "has the last intact " + facts.intact_part,
                                          repair_command_for(files, place)));
    }
  }
  return problems;
}

std::vector<BackupProblem> problems_of(Session& session, const std::string& place,
                                       const MonitoredSeries& series, std::optional<double> age_s,
                                       double max_age_s) {
  std::vector<BackupProblem> problems;
  const Result<void> intact = require_intact_backup(session, place);
  if (!intact && model::is_newer_data(intact.error())) {
    problems.push_back(
        {"unverified",
         base::format(
             "it does not verify ({}); take a new one, and verify the store if that fails too; {}",
             intact.error().text(),
             store::advice_on_damaged_newer_store(
                 origin_for_advice(session.context().files, place)))});
  } else if (!intact || !age_s) {
    problems.push_back(
        {"unverified",
         base::format(
             "it does not verify ({}); take a new one, after `{}` if the store itself is damaged",
             intact ? "its catalogue cannot be read" : intact.error().text(),
             repair_command_for(session.context().files, place))});
  }
  // A time in the future would hide that the backups have stopped.
  if (age_s && std::abs(*age_s) > max_age_s) {
    problems.push_back({"too_old", *age_s > 0
                                       ? "it is too old; check the job that takes the backups, or "
                                         "rename them if the store is no longer at that path"
                                       : "its time is in the future; check the clock"});
  }
  for (const store::SeriesEntry& older : series.older) {
    if (store::has_unaccepted_loss(session.context().files, older, place)) {
      problems.push_back(unexplained_loss(older, "may have records that the store has lost",
                                          repair_command_for(session.context().files, place)));
    }
  }
  if (const auto target = locate_target(session, place); target && problems.empty()) {
    return lost_parts(session.context().files, *target, place, series);
  }
  return problems;
}

// The outcome of one check of all stores.
struct BackupsChecked {
  Json stores = Json::array();
  std::string text = {};
  std::vector<std::string> unchecked = {};  // why a backup could not be checked
  bool is_healthy = true;
  // A backup that has failed was pruned meanwhile, so a newer one has taken its place.
  bool is_outdated = false;
};

Result<BackupsChecked> check_backups(Session& session, const std::string& directory,
                                     double max_age_s) {
  io::FileSystem& files = session.context().files;
  const bool is_one_backup = store::store_in_backup(files, directory).has_value();
  std::vector<MonitoredSeries> all(1);
  if (!is_one_backup) {
    VARVE_ASSIGN(all, group_backups(files, directory));
  }
  if (all.empty()) {  // the only backup may have been replaced while it was listed
    VARVE_ASSIGN(all, group_backups(files, directory));
  }
  if (all.empty()) {
    return fail(ErrorCode::not_a_store, "not_a_store",
                "there is no backup here; check that the volume is mounted, and name a directory "
                "of `varve backup --into`");
  }
  const auto now_us = static_cast<double>(session.context().environment.now_us());
  BackupsChecked out;
  for (const MonitoredSeries& series : all) {
    const std::string place = is_one_backup ? directory : io::join(directory, series.newest.name);
    const auto catalogue = model::read_catalogue(files, place);
    // A backup that this program cannot read has not failed, and does not hide those that have.
    const Format* const format =
        catalogue ? store::find_format(session.context().formats, catalogue->format) : nullptr;
    if (format != nullptr && !model::is_built(*format)) {
      out.unchecked.push_back(model::require_built(*format, place).error().text());
      continue;
    }
    std::optional<double> age_s;
    if (catalogue && catalogue->valid) {
      age_s = (now_us - static_cast<double>(catalogue->created_us)) / 1e6;
    }
    const std::vector<BackupProblem> problems =
        problems_of(session, place, series, age_s, max_age_s);
    if (!problems.empty()) {
      const auto there = files.identity_of(place);
      out.is_outdated = out.is_outdated || (!there && there.error().system_errno == ENOENT);
      out.is_healthy = false;
    }
    if (!problems.empty() || !session.has("quiet")) {
      out.text +=
          base::format("{}: {}{}\n", terminal::printable(place), problems.empty() ? "ok" : "failed",
                       age_s >= 0.0 ? ", " + terminal::human_seconds(*age_s) + " old" : "");
    }
    Json listed = Json::array();
    for (const BackupProblem& problem : problems) {
      listed.push(Json::object().set("code", problem.code).set("message", problem.message));
      out.text += "  " +
                  terminal::wrap_words(terminal::printable(problem.message), session.width(), 2) +
                  '\n';
    }
    out.stores.push(Json::object()
                        .set("origin", catalogue ? catalogue->origin : std::string())
                        .set("newest", place)
                        .set("age_s", age_s ? Json(*age_s) : Json())
                        .set("problems", std::move(listed)));
  }
  return out;
}

}  // namespace

Result<int> verify_backups(Session& session, const std::string& directory) {
  constexpr int k_max_checks = 100;  // each further one needs another backup run within the last
  VARVE_ASSIGN(const auto max_age, parse_period("max-age", session.arguments().value("max-age")));
  BackupsChecked found{.is_outdated = true};
  for (int checks = 0; found.is_outdated; ++checks) {
    if (checks == k_max_checks) {
      return fail(ErrorCode::locked, reasons::k_changed,
                  "each backup is removed before it can be checked; raise --keep-last");
    }
    VARVE_ASSIGN(found,
                 check_backups(session, directory, std::chrono::duration<double>(max_age).count()));
  }
  for (const std::string& reason : found.unchecked) {
    session.message(reason);
  }
  if (!session.json()) {
    session.out().print(found.text);
  } else if (!found.is_healthy || !session.has("quiet")) {
    session.print_json(Json::object()
                           .set("schema", "varve.verify-backups/1")
                           .set("path", directory)
                           .set("ok", found.is_healthy && found.unchecked.empty())
                           .set("stores", std::move(found.stores)));
  }
  if (!found.is_healthy) {
    return exit_code(Verdict::damaged);
  }
  return found.unchecked.empty() ? k_done : exit_code(Verdict::unknown);
}

}  // namespace varve::cli
