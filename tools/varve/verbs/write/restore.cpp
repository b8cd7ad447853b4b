// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve restore`: a store from a backup, checked against its catalogue.
#include "store/backup/restore.hpp"

#include "base/shell_word.hpp"
#include "cli/exit_codes.hpp"
#include "model/repair_advice.hpp"
#include "store/repair/repair.hpp"
#include "verbs/write/repair_text.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

// Says so if the planner would repair the store in another way. It is asked only in a dry run,
// because it reads the whole store.
void advise_better_repair(Session& session, const store::RestoreRequest& restore) {
  RepairRequest request;
  request.backups = restore.backup;
  request.dry_run = true;
  request.files = &session.context().files;
  request.environment = &session.context().environment;
  const auto plan = store::repair(session.context().formats, restore.target, request);
  if (plan && plan->method != RepairMethod::none && plan->method != RepairMethod::restore) {
    session.message("a repair without a restore keeps the newer data; `" +
                    model::repair_command(restore.target) + " --backups " +
                    base::shell_word(restore.backup) + " --dry-run` shows it");
  }
}

Result<int> run_restore(Session& session, const std::string& path) {
  const Context& context = session.context();
  store::RestoreRequest request{path, session.arguments().value("output"), session.has("replace")};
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
  if (request.replace && request.write.dry_run && !session.json()) {
    advise_better_repair(session, request);
  }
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
        "With --replace, the copy replaces an existing store and keeps its owners and modes; the "
        "old store is renamed to STORE.before-restore-TIME, or kept inside a STORE that cannot be "
        "renamed. This is refused while a writer has the "
        "store open. A restore gives up all that is newer than the backup, so for a damaged store "
        "try `varve repair` first.",
    .operands = {{"BACKUP", "a directory that `varve backup` wrote"}},
    .examples = {{"restore copy -o events", "make a new store"},
                 {"restore copy -o events --replace", "replace a store, and keep the old one"},
                 {"restore backups --latest -o events", "restore the newest good nightly backup"},
                 {"restore copy/data/tenants/61 -o data/tenants/61 --replace",
                  "restore one tenant"}},
    .options = {{"output", "STORE", "where the store belongs", 'o'},
                {"list", "", "name the jobs that each consequence affects"},
                {"replace", "", "replace an existing store, and keep it next to the new one"},
                {"latest", "",
                 "BACKUP is a directory of `backup --into`; take its newest good backup"}},
    .shared = k_json_option | k_dry_run_option | k_read_progress,
    .run = run_restore,
    .page = "docs/reference/superseded.md",
});

}  // namespace

}  // namespace varve::cli
