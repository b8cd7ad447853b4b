// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve state`: what the log adds up to, as JSON Lines.
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

Result<int> print_state(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const ScanRequest request, scan_request(session, target, Face::state));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  return print_rows(session, target, *view, request);
}

const Registration k_state({
    .name = "state",
    .group = Group::read,
    .order = 2,
    .summary = "print the current state: jobs, allocations, documents, live records",
    .description =
        "Folds the log and prints what is live at its end, one JSON object per line, sorted by id. "
        "A jss state that does not fit into memory is sorted in compressed scratch files.\n\n"
        "If the format refuses the log, so does this command (exit code 2, even where `verify` "
        "reports only a torn tail). It also fails at an open gap of an archive. With --partial, "
        "everything that can be verified is folded.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"state jobs/", "print the live jobs"},
                 {"state --partial damaged/", "fold what is intact in a damaged store"},
                 {"state --partition 3/16 --unordered archive/",
                  "one of 16 shares of the accounts, unsorted"}},
    .options = {{"json", "", "also print a failure as a JSON document on stdout"},
                {"partial", "", "fold what can be read even if the format refuses the log"},
                {"limit", "N", "at most N lines"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options |
              k_read_progress,
    .run = print_state,
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
