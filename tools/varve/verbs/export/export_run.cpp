// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/export/export_run.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "query/store_tables.hpp"
#include "terminal/numbers.hpp"
#include "verbs/export/export_resume.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/staged_output.hpp"

namespace varve::cli {

namespace {

struct ExportOutcome {
  int exit_code = k_done;
  bool whole = true;  // false: interrupted, and kept for another run
};

// Options besides those of the request that change what is written.
std::vector<std::string> form_of(const Session& session) {
  std::vector<std::string> form;
  for (const char* option : {"columns", "payload", "int64", "row-group"}) {
    form.push_back(session.has(option) ? "=" + session.arguments().value(option) : "");
  }
  if (session.has("spreadsheet")) {
    form.emplace_back("spreadsheet");
  }
  return form;
}

// The rows that were written are compared when an export goes on. Of a few columns many rows are
// alike, so what tells rows apart is read too, though not written.
void add_row_names(const ExportJob& job, ScanRequest& request) {
  if (request.columns.empty()) {
    return;  // all of them
  }
  const Schema& schema = job.view.schema(job.face);
  const query::TableShape shape = query::face_shape(*job.target.format, job.face, schema);
  std::vector<std::size_t> names = shape.key;
  // A place may be taken by the next row when an archive is compacted; a number is not.
  if (const int seq = schema.find("seq"); seq >= 0) {
    names.push_back(static_cast<std::size_t>(seq));
  }
  for (const std::size_t at : names) {
    const std::string& name = schema.fields[at].name;
    if (std::ranges::find(request.columns, name) == request.columns.end()) {
      request.columns.push_back(name);
    }
  }
}

// Pushes the rows through the target.
Result<ExportOutcome> push_rows(const ExportJob& job, const ExportTarget& to, ScanRequest request) {
  const Session& session = job.session;
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  terminal::Progress progress(job.session.err(), session.progress_mode(), "export",
                              job.target.path);
  ResumingSink::Plan plan;
  plan.progress = &progress;
  VARVE_ASSIGN(const auto exporter, to.make(job));
  if (session.has("resume")) {
    VARVE_ASSIGN(plan.from, exporter->take_up(export_identity(to.name, request, form_of(session))));
    plan.keep = [&](const ExportMark& mark) { return exporter->keep(mark); };
    plan.coming = [&](const ExportMark& behind) { exporter->coming(behind); };
  }
  VARVE_TRY(exporter->begin(request));
  if (session.has("resume")) {
    add_row_names(job, request);
  }
  ResumingSink sink(exporter->sink(), request, std::move(plan));
  FindingPrinter findings(job.session, job.target.path, limit);
  const auto summary = job.view.scan(request, sink, findings);
  progress.finish();
  findings.finish();
  VARVE_TRY(summary);
  VARVE_TRY(sink.end());
  if (const int signal = sink.interrupted(); signal != 0) {
    job.session.message(
        fmt::format("interrupted after {}; repeat the command with --resume to continue",
                    terminal::counted(sink.kept_rows(), "row")));
    return ExportOutcome{128 + signal, false};
  }
  exporter->scanned(*summary);
  VARVE_TRY(exporter->finish());
  return ExportOutcome{exit_code(summary->verdict), true};
}

}  // namespace

Result<int> run_export(const ExportJob& job, const ExportTarget& to, const ScanRequest& request) {
  const Session& session = job.session;
  const std::string path = session.arguments().value("output");
  const bool resume = session.has("resume");
  if (resume && !to.no_resume.empty()) {
    return fail(ErrorCode::invalid_argument, "usage",
                fmt::format("--to {} does not support --resume: {}", to.name, to.no_resume));
  }
  if (resume && path.empty()) {
    return fail(ErrorCode::invalid_argument, "usage", "--resume needs a file: -o FILE");
  }
  if (path.empty()) {
    VARVE_ASSIGN(const ExportOutcome outcome, push_rows(job, to, request));
    return outcome.exit_code;
  }
  std::optional<SignalGuard> guard;
  if (resume) {
    guard.emplace();
  }
  const Context& context = session.context();
  auto file = (resume ? StagedOutput::take_up : StagedOutput::create)(
      context.files, context.environment, path, session.has("force"));
  if (!file) {
    return report(job.session, file.error());
  }
  const ExportJob staged{job.session, job.target, job.view, job.face, **file, file->get()};
  auto outcome = push_rows(staged, to, request);
  if (!outcome && outcome.error().reason == k_changed && session.has("force")) {
    VARVE_TRY((*file)->begin_anew());
    outcome = push_rows(staged, to, request);
  }
  VARVE_TRY(outcome);
  if (outcome->whole) {
    VARVE_TRY((*file)->publish());
  }
  return outcome->exit_code;
}

}  // namespace varve::cli
