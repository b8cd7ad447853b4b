// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve cat`: the log as JSON Lines.
#include "cli/exit_codes.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

Result<int> cat(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_numbered_target(session, path));
  VARVE_ASSIGN(const ScanRequest request, scan_request(session, target, Face::log));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  if (session.has("plan")) {
    VARVE_ASSIGN(const Json plan, view->plan(request));
    return print_plan(session, target.path, plan);
  }
  return print_rows(session, target, *view, request);
}

const Registration k_cat({
    .name = "cat",
    .group = Group::read,
    .order = 1,
    .summary = "print the log as JSON, one record per line",
    .description = "Prints records in log order as JSON Lines. Filters use headers, indexes and "
                   "bloom filters to skip data that cannot match.\n\n"
                   "On a damaged store, prints every record that is verified intact, reports each "
                   "gap on stderr, and exits with code 2. On a torn tail, prints the complete "
                   "records and exits with code 1.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"cat events.jss | jq .kind", "print the kind of every record"},
                 {"cat --seq 1000..1999 --payload none events.jss", "a range, without payloads"},
                 {"cat --reverse --limit 10 events.jss", "the ten newest"},
                 {"cat --number 120.. --payload text outbox", "a log from record 120 on, as text"}},
    .options = {{"json", "",
                 "also print a failure as a JSON document on stdout (records are always JSON)"},
                {"strict", "", "stop at the first fault"},
                {"plan", "", "print the read plan instead of the records"}},
    .shared = k_json_option | k_log_options | k_payload_option | k_findings_option |
              k_open_options | k_read_progress,
    .run = cat,
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
