// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve index`: builds or removes the side index of an archive.
#include "record/archive/index_archive.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_index(Session& session, const std::string& path) {
  return run_write(session, path, [&](const Target& target, const WriteRequest& request) {
    return serve::index_archive(*target.format, session.context().files, target.path, request,
                                session.has("remove"));
  });
}

const Registration k_index({
    .name = "index",
    .group = Group::write,
    .order = 8,
    .summary = "build the index that finds a post, an author or a thread in a jss archive",
    .description =
        "Writes an index for each sealed segment into ARCHIVE/varve-index, and replaces those that "
        "are stale or damaged. `get`, `sql`, Python and the explorer then read only the blocks "
        "that a lookup needs, such as those with the likes of a post or the followers of an "
        "account. An index never changes an answer.\n\n"
        "No segment is modified, and a recorder or a Jetstream server may be running. "
        "`record` and `feed` keep the index current.",
    .operands = {{"ARCHIVE", "the directory of a jss archive"}},
    .examples = {{"index archive/", "build what is missing or stale"},
                 {"index --remove archive/", "remove the index"}},
    .options = {{"remove", "", "remove the index instead"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_index,
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
