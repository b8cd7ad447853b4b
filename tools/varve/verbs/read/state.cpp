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
        "Replays the log and prints the live entries, one JSON object per line, sorted by "
        "id.\n\n"
        "A log that the original engine would refuse is refused (exit code 2, even if `verify` "
        "says "
        "torn), unless --partial is given: then every intact record is replayed.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"state jobs/", "print every live job"},
                 {"state --partial damaged/", "print the state of the intact records"}},
    .options = {{"json", "", "also print a failure as JSON on stdout"},
                {"partial", "", "use the intact records of a damaged log"},
                {"limit", "N", "at most N lines"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options,
    .run = run_on_store<print_state>,
});

}  // namespace

}  // namespace varve::cli
