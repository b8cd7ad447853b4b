// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve compact`: rewrites a store without what is dead.
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_compact(Session& session, const std::string& path) {
  return run_change(session, path, [&](const Target& target, const WriteRequest& request) {
    return target.format->compact(session.context().files, target.path, request);
  });
}

const Registration k_compact({
    .name = "compact",
    .group = Group::write,
    .order = 5,
    .summary = "rewrite a store to reclaim the space of obsolete data",
    .description =
        "Rewrites a store so that it contains only live data. The old data stays valid until its "
        "replacement is durable.\n\n"
        "A jss archive can be compacted while it is being recorded; its active segment is then "
        "left alone. A store of another format must not be open for writing (exit code 75).",
    .operands = {{"STORE", "file or directory"}},
    .examples = {{"compact heap.kladde", "shrink the file"},
                 {"compact --dry-run heap.kladde", "show what would be rewritten"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_compact,
    .page = "docs/guide/backup.md",
});

}  // namespace

}  // namespace varve::cli
