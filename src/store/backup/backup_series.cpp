// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_series.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>

#include "base/ensure.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/hashing_files.hpp"
#include "engine/backup/intent.hpp"
#include "engine/function_sink.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/disk_reserve.hpp"
#include "io/read_meter.hpp"
#include "model/consequences.hpp"
#include "model/lost_records.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/series_pruning.hpp"

namespace varve::store {

namespace {

class SeriesBackup {
 public:
  SeriesBackup(const Format& format, io::FileSystem& files, const std::string& path,
               const BackupSeries& series, const WriteRequest& request)
      : run_{format,
             files,
             path,
             series,
             request,
             request.environment != nullptr ? *request.environment : io::system_environment()},
        origin_(model::absolute_origin(files, path)),
        stem_(model::copy_name(origin_)) {
    if (series.keep_daily && !series.keep_last) {
      run_.series.keep_last = 1;
    }
  }

  Result<WriteReport> run() {
    VARVE_ENSURE(run_.series.keep_last != 0U && run_.series.keep_daily != 0U);
    const std::string& directory = run_.series.directory;
    const bool dry_run = run_.request.dry_run;
    // A missing parent may be a disk that is not mounted.
    VARVE_TRY(run_.files.open_directory(io::split_path(directory).parent));
    if (dry_run && !run_.files.identity_of(directory)) {
      WriteRequest first = run_.request;
      first.options.erase(model::k_reuse_compacted_option);  // there is nothing to reuse yet
      return run_.format.backup(run_.files, run_.path, directory, first);
    }
    VARVE_ASSIGN(run_.home, run_.files.make_directories(directory));
    VARVE_TRY(list());
    if (!run_.earlier.empty()) {
      run_.history = model::read_history(run_.format.descriptor().entries, run_.files,
                                         run_.earlier.front().origin);
    }
    const std::string name = fmt::format("{}-{:06}-{}", stem_, last_number_ + 1,
                                         model::time_in_name(run_.environment.now_us()));
    const std::string unverified = name + std::string(model::k_unverified_suffix);
    VARVE_ASSIGN(WriteReport report, copy(unverified));
    const std::string newest = dry_run ? run_.path : run_.place_of(name);
    const std::string copied =
        io::split_path(store_path(run_.files, run_.place_of(unverified))).name;
    SparedParts parts(run_.format, run_.files, run_.open_options(),
                      dry_run ? store_path(run_.files, newest) : io::join(newest, copied));
    if (!dry_run) {
      VARVE_TRY(verify(unverified, parts));
      VARVE_TRY(run_.home->rename_no_replace(unverified, *run_.home, name));
      VARVE_TRY(run_.home->sync());
    }
    model::remove_member(report.detail, "target");
    report.detail.set("target", run_.place_of(name)).set("verified", !dry_run);
    VARVE_TRY(prune(newest, parts, report));
    return report;
  }

 private:
  // The path may name the log's directory inside the store that is copied.
  bool names_log() const {
    return model::kind_of(run_.format.descriptor().entries, io::split_path(origin_).name) ==
           model::EntryKind::log;
  }

  Result<void> list() {
    VARVE_ASSIGN(auto entries, list_series(run_.files, run_.series.directory));
    std::erase_if(entries, [&](const SeriesEntry& entry) { return entry.stem != stem_; });
    last_number_ = entries.empty() ? 0 : entries.front().number;
    for (SeriesEntry& entry : entries) {
      if (entry.format != run_.format.name()) {
        continue;
      }
      if (entry.origin == origin_ ||
          (entry.origin == io::split_path(origin_).parent && names_log())) {
        run_.earlier.push_back(std::move(entry));
      } else if (!run_.files.identity_of(entry.origin) ||
                 model::absolute_origin(run_.files, entry.origin) == origin_) {
        former_origin_ = entry.origin;
      }
    }
    return {};
  }

  Result<WriteReport> copy(const std::string& name) const {
    WriteRequest copying = run_.request;
    if (!run_.earlier.empty()) {
      copying.options[model::k_since_option] = run_.place_of(run_.earlier.front().name);
    }
    io::read_meter().expect_passes(1);  // the verification of the copy
    auto report = run_.format.backup(run_.files, run_.path, run_.place_of(name), copying);
    if (!report && io::is_out_of_space(report.error()) && run_.series.keep_last) {
      report.error().message += "; no backup is removed before a new one verifies";
      if (const std::vector<std::string> spare = spare_backups(run_); !spare.empty()) {
        report.error().message += fmt::format(", but you can delete {}", fmt::join(spare, ", "));
      }
    }
    return report;
  }

  Result<void> verify(const std::string& name, SparedParts& parts) const {
    const std::string place = run_.place_of(name);
    // A queue's jobs, a document's value and the places of a log's consumers take a further pass.
    const bool is_read_again = !run_.format.descriptor().repair.lists_gaps;
    model::HashingFiles hashing(run_.files.anchored(),
                                is_read_again ? run_.request.max_memory_bytes / 4 : 0);
    VARVE_ASSIGN(const auto view, open_view(run_.format, hashing, store_path(run_.files, place),
                                            run_.open_options()));
    VerifyRequest whole;
    whole.threads = run_.request.threads;
    FindingList findings;
    model::FindingTap tap(&findings, [&parts](const Finding& one) { parts.see_finding(one); });
    VARVE_ASSIGN(const VerifyReport report, view->verify(whole, tap));
    if (is_good_backup(report.verdict, findings)) {
      parts.end_verification();
      return {};
    }
    VARVE_TRY(run_.home->sync());  // or a crash could leave it under its staging name too
    return fail(report.verdict == Verdict::unknown ? ErrorCode::unsupported : ErrorCode::damaged,
                "backup-unverified", give_up(place), place);
  }

  // Returns the message for a backup that does not verify.
  std::string give_up(const std::string& place) const {
    const bool thins = run_.series.keep_daily.has_value();
    std::string message = fmt::format(
        "the new backup does not verify, so no {} one was removed; run `varve verify` on it and "
        "on the store",
        thins ? "verified" : "earlier");
    if (thins) {
      if (const auto thinned = thin_unverified(run_, place); !thinned) {
        message += "; an unverified backup could not be removed (" + thinned.error().text() + ')';
      }
    } else if (const auto count = std::ranges::find(run_.earlier, true, &SeriesEntry::verified) -
                                  run_.earlier.begin();
               count > 0) {
      message += fmt::format(
          "; {} unverified backups have piled up, and --keep-last removes none of them until the "
          "store is repaired",
          count + 1);
    }
    return message;
  }

  // From now on, a repair compares the store with a backup that lacks them too.
  std::vector<std::string> lost_consumers() const {
    const auto previous = std::ranges::find(run_.earlier, true, &SeriesEntry::verified);
    if (previous == run_.earlier.end()) {
      return {};
    }
    const std::string place = run_.place_of(previous->name);
    const auto then = model::read_catalogue(run_.files, place);
    if (!then) {
      return {};
    }
    const std::string copy = io::join(place, then->store);
    const model::Changes since = run_.history ? model::changes_between(then->history, *run_.history)
                                              : model::Changes{.has_unrecorded_change = true};
    std::vector<std::string> warnings;
    for (const auto& change : model::intent_changes(run_.format, run_.files, copy, run_.path)) {
      if (std::string warning = model::lost_consumer_warning(change, since); !warning.empty()) {
        warnings.push_back(std::move(warning));
      }
    }
    return warnings;
  }

  Result<void> prune(const std::string& newest, SparedParts& parts, WriteReport& report) const {
    std::vector<std::string> warnings = lost_consumers();
    VARVE_ASSIGN(const Pruned pruned, prune_series(run_, newest, parts));
    warnings.insert(warnings.end(), pruned.warnings.begin(), pruned.warnings.end());
    for (const std::string& place : pruned.removed) {
      report.actions.push_back({place, "remove", 0, 0});
    }
    if (run_.series.keep_last && !former_origin_.empty()) {
      warnings.push_back("the backups that were made from " + former_origin_ +
                         " are never removed, because the store has another path now");
    }
    if (!warnings.empty()) {
      report.detail.set("warning", fmt::format("{}", fmt::join(warnings, "; ")));
    }
    return {};
  }

  SeriesRun run_;
  std::string origin_;
  std::string stem_;
  std::uint64_t last_number_ = 0;
  std::string former_origin_;  // of backups of this name whose store is no longer there
};

}  // namespace

Result<std::vector<SeriesEntry>> list_series(io::FileSystem& files, const std::string& directory) {
  VARVE_ASSIGN(const auto home, files.open_directory(directory));
  VARVE_ASSIGN(const auto entries, home->list());
  std::vector<SeriesEntry> out;
  for (const io::DirectoryEntry& found : entries) {
    const auto name = model::parse_backup_name(found.name);
    if (!name || found.identity.type != io::FileType::directory) {
      continue;
    }
    SeriesEntry entry{found.name, name->verified, false, name->stem, name->number};
    const std::string place = io::join(directory, found.name);
    if (const auto catalogue = model::read_catalogue(files, place); catalogue && catalogue->valid) {
      entry.format = catalogue->format;
      entry.origin = catalogue->origin;
      entry.seen = {catalogue->history.birth, catalogue->created_us};
    }
    const auto hold = files.identity_of(io::join(place, k_hold_name));
    entry.held = hold || hold.error().system_errno != ENOENT;
    entry.is_accepted = files.identity_of(io::join(place, k_accepted_name)).has_value();
    out.push_back(std::move(entry));
  }
  std::ranges::sort(out, std::greater(), &SeriesEntry::number);
  return out;
}

bool has_unaccepted_loss(io::FileSystem& files, const SeriesEntry& older,
                         const std::string& later) {
  if (!older.held || older.is_accepted) {
    return false;
  }
  const auto then =
      model::read_catalogue(files, io::join(io::split_path(later).parent, older.name));
  const auto now = model::read_catalogue(files, later);
  return !then || !now ||
         model::changes_between(then->history, now->history).cause !=
             model::Changes::Cause::accepted;
}

bool is_good_backup(Verdict verdict, const FindingList& findings) {
  return (verdict == Verdict::clean || verdict == Verdict::torn) &&
         std::ranges::none_of(findings.findings(), model::shows_lost_records);
}

Result<WriteReport> backup_into(const Format& format, io::FileSystem& files,
                                const std::string& path, const BackupSeries& series,
                                const WriteRequest& request) {
  return SeriesBackup(format, files, path, series, request).run();
}

}  // namespace varve::store
