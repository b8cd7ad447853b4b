// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve restore`: a store from a backup, checked against its catalogue.
#include "store/backup/restore.hpp"

#include "cli/exit_codes.hpp"
#include "verbs/write/repair_text.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_restore(Session& session, const std::string& path) {
  const Context& context = session.context();
  store::RestoreRequest request{path, session.arguments().value("output")};
  if (request.target.empty()) {
    return session.conclude(usage_error("restore: name the store with -o STORE"));
  }
  request.announce = [&](const Json& detail) { announce_consequences(session, detail); };
  request.write.environment = &context.environment;
  request.write.dry_run = session.has("dry-run");
  VARVE_ASSIGN(auto restored, session.has("latest")
                                  ? store::restore_latest(context.formats, context.files, request)
                                  : store::restore(context.formats, context.files, request));
  Target target;
  target.format = restored.format;
  target.path = path;
  omit_announced(session, restored.report.detail);
  print_write_report(session, target, restored.report);
  return k_done;
}

const Registration k_restore({
    .name = "restore",
    .group = Group::write,
    .order = 6,
    .summary = "make a store from a backup, checked against its catalogue",
    .description =
        "Copies the store in BACKUP to STORE, reads the copy back, and compares it with the "
        "SHA-256 sums in backup.json. STORE appears only when all of it matches and is durable. It "
        "must not exist, or be an empty directory. Root restores the recorded owners and modes.\n\n"
        "A queue holds its unfinished jobs, because they may have run since the backup; `varve job "
        "release` lets them run. To put a backup in the place of an existing store, use `varve "
        "repair STORE --restore BACKUP`.",
    .operands = {{"BACKUP", "a directory that `varve backup` wrote"}},
    .examples = {{"restore copy -o events", "make a new store"},
                 {"restore backups --latest -o events", "restore the newest good nightly backup"},
                 {"restore copy/data/tenants/61 -o tenant", "restore one tenant"}},
    .options = {{"output", "STORE", "where the store belongs", 'o'},
                {"list", "", "name the jobs that each consequence affects"},
                {"latest", "",
                 "BACKUP is a directory of `backup --into`; take its newest good backup"}},
    .shared = k_json_option | k_dry_run_option | k_read_progress,
    .run = run_restore,
    .page = "docs/reference/repair.md",
});

}  // namespace

}  // namespace varve::cli
