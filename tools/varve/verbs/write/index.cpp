// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve index`: builds or removes the side index of an archive.
#include "jss/index/index_upkeep.hpp"
#include "remote/remote_http.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<WriteReport> index_archive(Session& session, const Target& target,
                                  const WriteRequest& request) {
  if (target.format->name() != "jss" || serve::is_remote(target.path)) {
    return fail(ErrorCode::invalid_argument, "usage", "only a local jss archive can be indexed");
  }
  VARVE_ASSIGN(jss::IndexReport done, jss::update_index(session.context().files, target.path,
                                                        {.remove = session.has("remove"),
                                                         .dry_run = request.dry_run,
                                                         .threads = request.threads}));
  WriteReport report{std::move(done.actions), request.dry_run};
  report.detail.set("built", done.built)
      .set("current", done.current)
      .set("removed", done.removed)
      .set("skipped", done.skipped)
      .set("index_bytes", done.index_bytes)
      .set("segment_bytes", done.segment_bytes);
  return report;
}

int run_index(Session& session) {
  return run_write(session, [&](const Target& target, const WriteRequest& request) {
    return index_archive(session, target, request);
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
        "that a lookup needs. An index never changes an answer.\n\n"
        "No segment is modified, and a recorder or a Jetstream server may be running. "
        "`record --index` keeps the index current.",
    .operands = {{"ARCHIVE", "the directory of a jss archive"}},
    .examples = {{"index archive/", "build what is missing or stale"},
                 {"index --remove archive/", "remove the index"}},
    .options = {{"remove", "", "remove the index instead"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_index,
    .page = "docs/archives/record.md",
});

}  // namespace

}  // namespace varve::cli
