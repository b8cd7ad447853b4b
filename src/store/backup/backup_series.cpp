// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_series.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <ranges>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/hashing_files.hpp"
#include "engine/backup/intent.hpp"
#include "engine/backup/report_warning.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/function_sink.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/disk_reserve.hpp"
#include "io/publish.hpp"
#include "io/read_meter.hpp"
#include "model/consequences.hpp"
#include "model/newer_data.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_verdict.hpp"
#include "store/backup/series_pruning.hpp"

namespace varve::store {

namespace {

constexpr const char* k_overtaken_reason = "backup-overtaken";  // no caller gets it
constexpr std::string_view k_newer_text =
    "This backup is intact, but has data that the Varve which made it does not understand.\n";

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
    if (series.thins_by_age() && !series.keep_last) {
      run_.series.keep_last = 1;
    }
  }

  Result<WriteReport> run() {
    VARVE_ENSURE(run_.series.keep_last != 0U && run_.series.keep_daily != 0U &&
                 run_.series.keep_slots != 0U);
    const std::string& directory = run_.series.directory;
    // A missing parent may be a disk that is not mounted.
    VARVE_TRY(run_.files.open_directory(io::split_path(directory).parent));
    if (run_.request.dry_run && !run_.files.identity_of(directory)) {
      WriteRequest first = run_.request;
      first.options.erase(model::k_reuse_compacted_option);  // there is nothing to reuse yet
      return run_.format.backup(run_.files, run_.path, directory, first);
    }
    VARVE_ASSIGN(run_.home, run_.files.make_directories(directory));
    VARVE_TRY(list());
    if (run_.request.dry_run) {
      return plan_backup();
    }
    const std::uint64_t first_number = number_;
    for (;;) {
      Result<WriteReport> report = add_backup();
      // The other run may also have pruned the backup from which this one was to take its files.
      if (report || is_published_ ||
          (report.error().reason != k_overtaken_reason && is_overtaken() != true)) {
        return report;
      }
      VARVE_TRY(list());
      // Its run has seen a backup that this one had not, so it has started later.
      if (!run_.earlier.empty() && run_.earlier.front().number > first_number &&
          is_of_this_store(run_.earlier.front())) {
        return report_of_later_run(run_.earlier.front());
      }
    }
  }

 private:
  // Whether the backup was made from the store's path.
  bool is_own(const SeriesEntry& entry) const {
    // The path may name the log's directory inside the store that is copied.
    const bool names_log = model::kind_of(run_.format.descriptor().entries,
                                          io::split_path(origin_).name) == model::EntryKind::log;
    return entry.stem == stem_ && entry.format == run_.format.name() &&
           (entry.origin == origin_ ||
            (names_log && entry.origin == io::split_path(origin_).parent));
  }

  Result<void> list() {
    VARVE_ASSIGN(auto entries, list_series(run_.files, run_.series.directory));
    std::erase_if(entries, [&](const SeriesEntry& entry) { return entry.stem != stem_; });
    number_ = entries.empty() ? 1 : entries.front().number + 1;
    name_ =
        base::format("{}-{:06}-{}", stem_, number_, model::time_in_name(run_.environment.now_us()));
    run_.earlier.clear();
    for (SeriesEntry& entry : entries) {
      if (is_own(entry)) {
        run_.earlier.push_back(std::move(entry));
      } else if (entry.format == run_.format.name() &&
                 (!run_.files.identity_of(entry.origin) ||
                  model::absolute_origin(run_.files, entry.origin) == origin_)) {
        former_origin_ = entry.origin;
      }
    }
    run_.history = present_history();
    return {};
  }

  Result<model::StoreHistory> present_history() const {
    return model::read_history(run_.format.descriptor().entries, run_.files,
                               run_.earlier.empty() ? origin_ : run_.earlier.front().origin);
  }

  // Another host's store at the same path has none of this one's records.
  bool is_of_this_store(const SeriesEntry& entry) const {
    if (!is_own(entry)) {
      return false;
    }
    // A purge may have replaced the file that this run has copied, so only the present one counts.
    const auto now_us = static_cast<std::uint64_t>(run_.environment.now_us());
    const auto now =
        model::read_history(run_.format.descriptor().entries, run_.files, entry.origin);
    return !now || !entry.seen.coexisted_with({now->birth, now_us});
  }

  // Whether another run has added a backup of the store since list(). Once this run's own is
  // `published`, the higher numbers have been taken after it, and do not count.
  Result<bool> is_overtaken(const std::string& published = {}) const {
    VARVE_ASSIGN(const auto added, list_series(run_.files, run_.series.directory, number_ - 1));
    return std::ranges::any_of(added, [&](const SeriesEntry& entry) {
      return (published.empty() || (entry.number == number_ && entry.name != published)) &&
             is_of_this_store(entry);
    });
  }

  Result<WriteReport> report_of_later_run(const SeriesEntry& entry) const {
    const std::string place = run_.place_of(entry.name);
    if (!entry.verified) {
      return fail(ErrorCode::damaged, k_unverified_reason,
                  "another run has made this backup meanwhile, and it does not verify", place);
    }
    WriteReport report;
    report.detail.set("note", "another run has made this backup meanwhile")
        .set("store", io::split_path(store_path(run_.files, place)).name)
        .set("target", place)
        .set("verified", true);
    return report;
  }

  Result<WriteReport> plan_backup() {
    VARVE_ASSIGN(WriteReport report, copy(run_.place_of(name_)));
    SparedParts parts(run_.format, run_.files, run_.open_options(),
                      store_path(run_.files, run_.path));
    VARVE_TRY(prune(run_.path, parts, report));
    return report;
  }

  Result<WriteReport> add_backup() {
    const auto stuck = model::StagingDirectory::clear_abandoned_with(
        run_.files, run_.series.directory, model::k_staged_backup);
    // Two runs can start within one second, and must not clear each other's directory.
    constexpr std::size_t k_run_id_bytes = 2;
    const std::string run_name =
        io::staging_name(run_.environment, stem_ + '-', "", k_run_id_bytes);
    VARVE_ASSIGN(auto staging, model::StagingDirectory::create(run_.files, run_.environment,
                                                               run_.place_of(run_name)));
    VARVE_TRY(staging->directory().make_directory(model::k_staged_backup, 0700));
    VARVE_ASSIGN(const auto folder, staging->directory().open_directory(model::k_staged_backup));
    const std::string staged = io::join(io::join(staging->path(), model::k_staged_backup), name_);
    auto report = copy(staged);
    if (!report) {
      if (report.error().path.starts_with(staging->path())) {  // which is about to be removed
        report.error().path = run_.series.directory;
      }
      return report;
    }
    // The copy may have the files from before a repair, but its catalogue the history after it.
    if (const auto now = present_history();
        now && run_.history && model::changes_between(*run_.history, *now).has_event) {
      return fail(ErrorCode::locked, k_overtaken_reason, {});
    }
    SparedParts parts(
        run_.format, run_.files, run_.open_options(),
        io::join(run_.place_of(name_), io::split_path(store_path(run_.files, staged)).name));
    BackupVerdict verdict(run_.format);
    model::FindingTap findings(&verdict, [&parts](const Finding& one) { parts.see_finding(one); });
    Result<void> verified = verify(staged, findings, verdict);
    if (verified) {
      VARVE_TRY(mark_if_newer(staged, verdict));
    }
    const std::string name = verified ? name_ : name_ + std::string(model::k_unverified_suffix);
    VARVE_TRY(publish(*folder, name));
    is_published_ = true;
    staging.reset();
    if (!verified) {
      return give_up(std::move(verified).error(), staged, run_.place_of(name), verdict);
    }
    if (!stuck.empty()) {
      report->detail.set("unfinished_copies", Json::Array(stuck.begin(), stuck.end()));
    }
    parts.end_verification();
    VARVE_TRY(prune(run_.place_of(name), parts, *report));
    return report;
  }

  Result<void> require_own_number(const std::string& published = {}) const {
    VARVE_ASSIGN(const bool is_taken, is_overtaken(published));
    if (is_taken) {
      return fail(ErrorCode::locked, k_overtaken_reason, {});
    }
    return {};
  }

  // Moves the new backup out of `folder`, unless another run has taken its number.
  Result<void> publish(io::Directory& folder, const std::string& name) {
    VARVE_TRY(require_own_number());
    VARVE_TRY(folder.rename_no_replace(name_, *run_.home, name));
    // Two runs can pass the check above together, but the later one then sees both names.
    Result<void> kept = require_own_number(name);
    if (!kept) {
      VARVE_TRY(run_.home->rename(name, folder, name_));
    }
    VARVE_TRY(run_.home->sync());
    VARVE_TRY(folder.sync());  // or a crash could leave it under its staging name too
    return kept;
  }

  Result<WriteReport> copy(const std::string& target) const {
    WriteRequest copying = run_.request;
    if (!run_.earlier.empty()) {
      copying.options[model::k_since_option] = run_.place_of(run_.earlier.front().name);
    }
    io::read_meter().expect_passes(1);  // the verification of the copy
    auto report = run_.format.backup(run_.files, run_.path, target, copying);
    if (!report && io::is_out_of_space(report.error()) && run_.series.keep_last) {
      report.error().message += "; no backup is removed before a new one verifies";
      if (const std::vector<std::string> spare = spare_backups(run_); !spare.empty()) {
        report.error().message += base::format(", but you can delete {}", base::join(spare, ", "));
      }
    }
    return report;
  }

  // Fails with the reason k_unverified_reason if the backup at `place` is not a good one.
  // `findings` is `verdict`, or passes its findings on to it.
  Result<void> verify(const std::string& place, FindingSink& findings,
                      const BackupVerdict& verdict) const {
    // A queue's jobs and a document's value take a further pass. So do the places of a log's
    // consumers, but that one only counts headers, and is not worth much memory.
    constexpr std::uint64_t k_max_kept_log_bytes = 16 << 20;
    const model::RepairTraits traits = run_.format.descriptor().repair;
    std::uint64_t kept_bytes = traits.lists_gaps ? 0 : run_.request.max_memory_bytes / 4;
    if (traits.counts_records()) {
      kept_bytes = std::min(kept_bytes, k_max_kept_log_bytes);
    }
    model::HashingFiles hashing(run_.files.anchored(), kept_bytes);
    VARVE_ASSIGN(const auto view, open_view(run_.format, hashing, store_path(run_.files, place),
                                            run_.open_options()));
    VerifyRequest whole;
    whole.threads = run_.request.threads;
    VARVE_ASSIGN(const VerifyReport report, view->verify(whole, findings));
    if (verdict.is_good(report.verdict)) {
      return {};
    }
    return fail(report.verdict == Verdict::unknown ? ErrorCode::unsupported : ErrorCode::damaged,
                k_unverified_reason, {}, place);
  }

  // Comes before the backup gets its name, since pruning counts one without the note as understood.
  Result<void> mark_if_newer(const std::string& place, const BackupVerdict& verdict) const {
    if (!verdict.has_newer_data()) {
      return {};
    }
    VARVE_ASSIGN(const auto top, run_.files.open_directory(place));
    return write_backup_note(*top, k_newer_name, k_newer_text);
  }

  // `error` is that of the verification of `staged`, which has since moved to `place`.
  std::unexpected<Error> give_up(Error error, const std::string& staged, const std::string& place,
                                 const BackupVerdict& verdict) const {
    if (error.path.starts_with(staged)) {
      error.path.replace(0, staged.size(), place);
    }
    if (error.reason == k_unverified_reason) {
      error.message = thin_after(place);
      if (verdict.has_newer_data()) {
        error.reason = reasons::k_newer_data;
        error.message += "; " + advice_on_damaged_newer_store(run_.path);
      }
    }
    return std::unexpected(std::move(error));
  }

  // Returns the message for the new backup at `place`, which does not verify.
  std::string thin_after(const std::string& place) const {
    const bool thins = run_.series.thins_by_age();
    std::string message = base::format(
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
      message += base::format(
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

  // An earlier release named its copy before it verified it, so a killed run has left one that
  // looks like a sign of damage. So does a run whose verification has met an error of the system.
  // Only the first after a verified backup is such a sign, which keeps this to one verification.
  void name_intact_backups() {
    bool is_sign = true;
    for (SeriesEntry& entry : run_.earlier | std::views::reverse) {
      if (!entry.verified && is_sign) {
        const std::string place = run_.place_of(entry.name);
        BackupVerdict verdict(run_.format);
        const std::string name =
            entry.name.substr(0, entry.name.size() - model::k_unverified_suffix.size());
        // After any failure it stays unverified, which is the safe outcome.
        entry.verified =
            verify(place, verdict, verdict) && !verdict.was_written_to() &&
            (run_.request.dry_run || (mark_if_newer(place, verdict) &&
                                      run_.home->rename_no_replace(entry.name, *run_.home, name)));
        if (entry.verified && !run_.request.dry_run) {
          entry.name = name;
        }
      }
      is_sign = entry.verified && !entry.held;  // a hold stays anyway
    }
  }

  // Also completes the report.
  Result<void> prune(const std::string& newest, SparedParts& parts, WriteReport& report) {
    model::remove_member(report.detail, "target");
    report.detail.set("target", run_.place_of(name_)).set("verified", !run_.request.dry_run);
    name_intact_backups();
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
    for (const std::string& warning : warnings) {
      model::add_warning(report, warning);
    }
    return {};
  }

  SeriesRun run_;
  std::string origin_;
  std::string stem_;
  std::uint64_t number_ = 0;  // of the new backup
  std::string name_;          // of the new backup, if it verifies
  bool is_published_ = false;
  std::string former_origin_;  // of backups of this name whose store is no longer there
};

}  // namespace

Result<std::vector<SeriesEntry>> list_series(io::FileSystem& files, const std::string& directory,
                                             std::optional<std::uint64_t> after_number) {
  VARVE_ASSIGN(const auto home, files.open_directory(directory));
  VARVE_ASSIGN(const auto entries, home->list());
  std::vector<SeriesEntry> out;
  for (const io::DirectoryEntry& found : entries) {
    const auto name = model::parse_backup_name(found.name);
    if (!name || name->number <= after_number || found.identity.type != io::FileType::directory) {
      continue;
    }
    SeriesEntry entry{found.name, name->verified, false, name->stem, name->number};
    const std::string place = io::join(directory, found.name);
    if (const auto catalogue = model::read_catalogue(files, place); catalogue && catalogue->valid) {
      entry.format = catalogue->format;
      entry.origin = catalogue->origin;
      entry.seen = {catalogue->history.birth, catalogue->seen_us};
      entry.created_us = catalogue->created_us;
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

Result<WriteReport> backup_into(const Format& format, io::FileSystem& files,
                                const std::string& path, const BackupSeries& series,
                                const WriteRequest& request) {
  return SeriesBackup(format, files, path, series, request).run();
}

}  // namespace varve::store
