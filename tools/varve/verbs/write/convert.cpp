// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve convert`: a job store in the latest version of its format.
#include "engine/staging_directory.hpp"
#include "model/job_queue_format.hpp"
#include "verbs/output_file.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

Result<int> run_convert(Session& session, const std::string& path) {
  const std::string output = session.arguments().value("output");
  if (output.empty()) {
    return session.conclude(usage_error("convert: name the new store with -o DIR"));
  }
  if (!session.has("dry-run")) {
    model::StagingDirectory::clear_abandoned(session.context().files, output);
  }
  if (const auto free = check_new_path(session.context().files, output); !free) {
    return report(session, free.error());
  }
  return run_write(session, path,
                   [&](const Target& target, const WriteRequest& request) -> Result<WriteReport> {
                     VARVE_ASSIGN(const auto* queue, model::as_job_queue(*target.format));
                     return queue->convert(session.context().files, target.path, output, request);
                   });
}

const Registration k_convert({
    .name = "convert",
    .group = Group::write,
    .order = 8,
    .summary = "copy the jobs of a tay Store v1 into a new Store v2",
    .description =
        "Writes every job of a Store v1 into a new Store v2, which can be compacted. The new store "
        "holds the state of the jobs, not their history. It appears only when it is complete and "
        "durable.\n\n"
        "The source is locked meanwhile and is not changed. Both stores have the same id, so run "
        "only one of them.",
    .operands = {{"STORE", "a tay Store v1 that no process has open"}},
    .examples = {{"convert jobs -o jobs2", "keep every job"},
                 {"convert jobs -o jobs2 --retention 7d", "keep ended jobs for a week"}},
    .options = {{"output", "DIR", "the new store", 'o'}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_convert,
    .page = "docs/queue/tay.md",
});

}  // namespace

}  // namespace varve::cli
