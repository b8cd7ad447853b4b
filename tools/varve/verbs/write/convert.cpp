// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve convert`: a job store or a document in the latest revision of its format.
#include "base/reasons.hpp"
#include "engine/files/staging_directory.hpp"
#include "model/job_queue_format.hpp"
#include "remote/common/address.hpp"
#include "terminal/style.hpp"
#include "verbs/output_file.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

// Moves the report's warnings to stderr. A JSON report keeps them too.
void print_conversion_warnings(Session& session, WriteReport& report) {
  Json rest = Json::object();
  for (const auto& [key, value] : *report.detail.as_object()) {
    if (key != "warnings" || session.json()) {
      rest.set(key, value);
    }
  }
  for (const Json& warning : elements_of(report.detail, "warnings")) {
    session.warn_once(terminal::printable_value(warning));
  }
  report.detail = std::move(rest);
}

Result<WriteReport> convert_target(Session& session, const Target& target,
                                   const std::string& output, const WriteRequest& request) {
  io::FileSystem& files = session.context().files;
  const model::FormatDescriptor& format = target.format->descriptor();
  if (format.job_queue != nullptr) {
    return format.job_queue->convert(files, target.path, output, request);
  }
  if (format.convert == nullptr) {
    return fail(ErrorCode::unsupported, reasons::k_not_offered,
                "this command is for job stores and documents, and the store has the format " +
                    std::string(target.format->name()));
  }
  if (output.ends_with('/')) {
    return usage_error("the output is a file, but this names a directory; add a file name", output);
  }
  VARVE_ASSIGN(WriteReport report, format.convert(files, target.path, output, request));
  print_conversion_warnings(session, report);
  return report;
}

Result<int> run_convert(Session& session, const std::string& path) {
  if (serve::is_remote(path)) {
    return session.conclude(usage_error("convert needs a local store", serve::shown_address(path)));
  }
  const std::string output = session.arguments().value("output");
  if (output.empty()) {
    const auto source = session.context().files.identity_of(path);
    const bool is_file = source && source->type == io::FileType::regular;
    return session.conclude(usage_error(is_file ? "convert: name the new file with -o FILE"
                                                : "convert: name the new store with -o DIR"));
  }
  if (!session.has("dry-run")) {
    model::StagingDirectory::clear_abandoned(session.context().files, output);
  }
  if (const auto free = check_new_path(session.context().files, output); !free) {
    return report(session, free.error());
  }
  return run_write(session, path, [&](const Target& target, const WriteRequest& request) {
    return convert_target(session, target, output, request);
  });
}

const Registration k_convert({
    .name = "convert",
    .group = Group::write,
    .order = 8,
    .summary = "copy a job queue or a document into the latest revision",
    .description =
        "Writes every job of a Store v1 into a new Store v2, which can be compacted. The new store "
        "holds the state of the jobs, not their history. It appears only when it is complete and "
        "durable.\n\n"
        "The source is locked meanwhile and is not changed. Both stores have the same id, so run "
        "only one of them.\n\n"
        "Of a kladde document, it writes a copy in the span revision, which today's kladde-rs and "
        "kladde-cpp use. The copy appears only after its value has been read back and compared. "
        "The document is not changed, and a program may keep it open. See "
        "docs/reference/kladde.md.",
    .operands = {{"STORE", "a tay Store v1 that no process has open, or a kladde document"}},
    .examples = {{"convert jobs -o jobs2", "keep every job"},
                 {"convert jobs -o jobs2 --retention 7d", "keep ended jobs for a week"},
                 {"convert pantry.kladde -o new.kladde", "copy a document for kladde's libraries"}},
    .options = {{"output", "PATH", "the new store", 'o'}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_convert,
    .page = "docs/reference/engines.md",
});

}  // namespace

}  // namespace varve::cli
