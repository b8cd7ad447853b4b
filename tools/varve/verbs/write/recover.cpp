// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve recover`: the format's own recovery, in place.
#include "engine/files/inner_swap.hpp"
#include "verbs/write/repair_text.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_recover(Session& session, const std::string& path) {
  if (!session.has("dry-run")) {
    VARVE_ASSIGN(const bool finished, model::finish_inner_swap(session.context().files, path));
    if (finished) {
      session.message(path + ": completed an interrupted replacement");
    }
  }
  return run_change(session, path, [&](const Target& target, const WriteRequest& request) {
    // Only an option of the format can make a recovery discard intact data, so only then is it
    // worth a second reading to say so first.
    bool announced = false;
    if (!request.dry_run && !request.options.empty()) {
      WriteRequest trial = request;
      trial.dry_run = true;
      if (const auto plan = target.format->recover(session.context().files, target.path, trial)) {
        announce_consequences(session, plan->detail);
        announced = true;
      }
    }
    auto report = target.format->recover(session.context().files, target.path, request);
    if (report && announced) {
      omit_announced(session, report->detail);
    }
    return report;
  });
}

const Registration k_recover({
    .name = "recover",
    .group = Group::write,
    .order = 4,
    .summary = "run the format's own crash recovery in place",
    .description = "Performs the recovery that the format's own engine runs when it opens a store "
                   "after a crash, and nothing else. Refuses if committed data is damaged (exit "
                   "code 2). Run it with --dry-run first.",
    .operands = {{"STORE", "file or directory"}},
    .examples = {{"recover events.jss", "truncate or complete what a crash left unfinished"},
                 {"recover --dry-run events.jss", "show what would be written, change nothing"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_recover,
    .page = "docs/reference/repair.md",
});

}  // namespace

}  // namespace varve::cli
