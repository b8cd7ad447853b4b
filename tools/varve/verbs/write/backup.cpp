// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve backup`: a consistent copy with a catalogue of hashes.
#include "cli/exit_codes.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "store/backup/backup_series.hpp"
#include "store/output_place.hpp"
#include "verbs/output_file.hpp"
#include "verbs/write/backup_follow.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

// A cron job's report is often discarded.
void repeat_warning(const Session& session, const WriteReport& report) {
  if (const Json* const warning = report.detail.find("warning");
      warning != nullptr && session.width() == terminal::k_pipe_width) {
    session.warn_once(*warning->as_text());
  }
}

Result<store::BackupSeries> series_of(const Session& session, const Target& target) {
  store::BackupSeries series{session.arguments().value("into"), std::nullopt};
  if (series.directory.empty() || session.has("output") || session.has("since")) {
    return usage_error("backup: use either --into DIR with --keep-last, or -o DIR with --since");
  }
  VARVE_TRY(session.arguments().read("keep-last", parse_count, series.keep_last));
  if (series.keep_last == 0U) {
    return usage_error("backup: --keep-last must be at least 1");
  }
  VARVE_TRY(session.arguments().read("keep-daily", parse_count, series.keep_daily));
  if (series.keep_daily == 0U) {
    return usage_error("backup: --keep-daily must be at least 1");
  }
  const Context& context = session.context();
  VARVE_TRY(
      store::keep_output_outside(context.formats, context.files, target.path, series.directory));
  return series;
}

Result<WriteReport> add_to_series(Session& session, const Target& target,
                                  const WriteRequest& request) {
  VARVE_ASSIGN(const store::BackupSeries series, series_of(session, target));
  VARVE_ASSIGN(WriteReport report, store::backup_into(*target.format, session.context().files,
                                                      target.path, series, request));
  note_new_series(report, series);
  repeat_warning(session, report);
  return report;
}

Result<int> run_backup(Session& session, const std::string& path) {
  if (session.has("follow")) {
    if (!session.has("into")) {
      return session.conclude(usage_error("backup: --follow needs --into DIR"));
    }
    VARVE_ASSIGN(const Target target, locate_target(session, path));
    VARVE_ASSIGN(const store::BackupSeries series, series_of(session, target));
    return follow_with_backups(session, target, series);
  }
  if (session.has("into") || session.has("keep-last") || session.has("keep-daily")) {
    return run_write(session, path, std::bind_front(add_to_series, std::ref(session)));
  }
  const std::string directory = session.arguments().value("output");
  if (directory.empty()) {
    return session.conclude(
        usage_error("backup: -o DIR is required, or --into DIR for regular backups"));
  }
  const auto free = check_new_path(session.context().files, directory);
  if (!free) {
    return report(session, free.error());
  }
  return run_write(session, path, [&](const Target& target, WriteRequest request) {
    if (session.has("since")) {
      request.options[model::k_since_option] = session.arguments().value("since");
    }
    auto made = target.format->backup(session.context().files, target.path, directory, request);
    if (made) {
      repeat_warning(session, *made);
    }
    return made;
  });
}

const Registration k_backup({
    .name = "backup",
    .group = Group::write,
    .order = 6,
    .summary = "make a consistent copy of a store, even a live one, with SHA-256 sums",
    .description =
        "Copies the store into a new directory; a writer may keep appending during the copy. DIR "
        "contains the copy under the store's own name, backup.json, which lists every file with "
        "its hash, and SHA256SUMS for `sha256sum -c`. DIR appears only after all of it is durable. "
        "Every verb that reads a store accepts DIR in place of the store inside it.\n\n"
        "With --into, the backup gets a numbered name in DIR, shares the unchanged files of the "
        "last one, and is verified before any older one is removed.\n\n"
        "--follow repeats that until it is interrupted: every second while the store changes, less "
        "often if a run is expensive, and at least every five minutes. It keeps the newest two "
        "backups, and the last one of each of N slots of five minutes, where N is --keep-last or "
        "12. Without --keep-last and --keep-daily, the last backup of every day stays too.\n\n"
        "Files and directories that Varve does not recognise are copied too. The report lists "
        "anything that was not copied, such as links and unreadable directories.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"backup events.jss -o copy", "copy a store that may be in use"},
                 {"backup jobs --into backups --follow --keep-last 12 --keep-daily 7",
                  "keep the backups seconds old"},
                 {"backup archive --into backups --keep-last 7", "make a nightly backup"},
                 {"backup archive --into backups --keep-last 7 --reuse-compacted 7d",
                  "add only the new segments of a compacted archive"},
                 {"verify copy", "check the copy and compare it with its catalogue"}},
    .options =
        {{"output", "DIR", "the new directory", 'o'},
         {"since", "EARLIER", "link or clone the files that are unchanged since this backup"},
         {"into", "DIR", "add a verified backup to DIR, sharing files with the last one there"},
         {"follow", "", "with --into, keep making backups while the store changes"},
         {"keep-last", "N", "with --into, then remove all but the newest N backups of this store"},
         {"keep-daily", "N", "also keep the last verified backup of each of N days (UTC)"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_backup,
    .page = "docs/guide/backup.md",
});

}  // namespace

}  // namespace varve::cli
