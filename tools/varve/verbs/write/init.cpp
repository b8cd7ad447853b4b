// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve init`: a new, empty store.
#include "cli/exit_codes.hpp"
#include "verbs/output_file.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_init(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, new_target(session, path));
  if (const auto parent = check_parent(session.context().files, path); !parent) {
    return report(session, parent.error());
  }
  VARVE_ASSIGN(const WriteReport made,
               target.format->init(session.context().files, path, write_request(session, target)));
  print_write_report(session, target, made);
  return k_done;
}

const Registration k_init({
    .name = "init",
    .group = Group::write,
    .order = 1,
    .summary = "create an empty store",
    .description = "Creates an empty store of the format given by --format. An existing store or "
                   "file is never overwritten (exit code 73).",
    .operands = {{"STORE", "path of the new store"}},
    .examples = {{"init --format jss events.jss", "an empty event segment"},
                 {"init --format jss archive/", "an archive of many segments"},
                 {"init --format tay --format-version 2 jobs/", "a job queue"},
                 {"init --format arena --bare log/", "a log of arbitrary bytes"},
                 {"init --format kladde heap.kladde", "a file for documents"}},
    .shared = k_json_option | k_open_options | k_dry_run_option,
    .run = run_init,
    .page = "docs/reference/input.md",
});

}  // namespace

}  // namespace varve::cli
