// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve seal`: ends the growing segment.
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_seal(Session& session, const std::string& path) {
  return run_change(session, path, [&](const Target& target, const WriteRequest& request) {
    return target.format->seal(session.context().files, target.path, request);
  });
}

const Registration k_seal({
    .name = "seal",
    .group = Group::write,
    .order = 3,
    .summary = "finalise the active segment with its footer and checksums",
    .description = "Writes the segment's footer, indexes and checksums. A sealed segment accepts "
                   "no more appends.",
    .operands = {{"STORE", "file or directory"}},
    .examples = {{"seal events.jss", "seal an active segment"},
                 {"seal --dry-run events.jss", "show what sealing would write"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_seal,
    .page = "docs/guide/archive.md",
});

}  // namespace

}  // namespace varve::cli
