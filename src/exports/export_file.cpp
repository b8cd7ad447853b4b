// SPDX-License-Identifier: MIT OR Apache-2.0
// An export with --resume reads the rows of the earlier run again and compares their digest, so
// that it produces the file of an uninterrupted run. Once the start of the log has been removed
// that is impossible, and it continues at the cursor in its mark.
#include "exports/export_file.hpp"

#include <algorithm>
#include <sstream>

#include "base/format.hpp"
#include "engine/verdict_sink.hpp"
#include "exports/export_resume.hpp"
#include "exports/staged_output.hpp"
#include "query/store_tables.hpp"
#include "store/continued_scan.hpp"

namespace varve::exports {

namespace {

// The reason of the error that the store has every row of a partial export, some with better
// values.
constexpr const char* k_corrected_since = "corrected-since";

// Options besides those of the request that change what is written.
std::vector<std::string> form_of(const ExportOptions& options) {
  std::vector<std::string> form;
  for (const auto& value : {options.columns, options.payload, options.int64}) {
    form.push_back(value ? "=" + *value : "");
  }
  form.push_back(options.row_group ? base::format("={}", *options.row_group) : "");
  if (options.spreadsheet) {
    form.emplace_back("spreadsheet");
  }
  if (options.verbatim) {
    form.emplace_back("verbatim");
  }
  if (options.bom) {
    form.emplace_back("bom");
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
  const query::TableShape shape = query::face_shape(job.format, job.face, schema);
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

// What a mark says after its digest, if the export reads a log forwards.
struct MarkedPlace {
  std::uint64_t first = 0;  // LogExtent::first when the export began
  Verdict verdict = Verdict::clean;
  model::Cursor cursor = {};
  std::vector<model::Gap> gaps = {};

  std::string text() const {
    std::string out = base::format("{} {} {}", first, static_cast<int>(verdict), cursor.text());
    for (const model::Gap& gap : gaps) {
      out += base::format(" {} {}", gap.first.value_or(0), gap.last.value_or(UINT64_MAX));
    }
    return out;
  }
  static std::optional<MarkedPlace> parse(const ExportMark& mark) {
    std::istringstream words(mark.digest);
    MarkedPlace place;
    std::string word;
    unsigned verdict = 0;
    words >> word >> place.first >> verdict >> word;
    const auto cursor = model::Cursor::parse(word);
    if (!words || !cursor || verdict > static_cast<unsigned>(Verdict::damaged)) {
      return std::nullopt;
    }
    place.verdict = static_cast<Verdict>(verdict);
    place.cursor = *cursor;
    for (std::uint64_t from = 0, to = 0; words >> from >> to;) {
      place.gaps.push_back({.first = from,
                            .last = to == UINT64_MAX ? std::nullopt : std::optional(to),
                            .cause = "an earlier run of this export passed them"});
    }
    return place;
  }
};

class FileExport {
 public:
  FileExport(const ExportJob& job, Exporter& exporter, ScanRequest request)
      : job_(job), exporter_(exporter), request_(std::move(request)), findings_(&job.observer) {}

  Result<void> run() {
    plan_.observer = &job_.observer;
    if (job_.options.resume) {
      VARVE_TRY(take_up());
    }
    VARVE_TRY(exporter_.begin(request_));
    if (job_.options.resume) {
      add_row_names(job_, request_);
    }
    ResumingSink sink(exporter_.sink(), request_, plan_);
    const auto summary = scan_ ? scan_->run(job_.view, request_, sink, findings_)
                               : scan_rows(job_, request_, sink, findings_);
    if (!summary && scan_ && (stopped_at_gap_ || findings_.verdict() > Verdict::torn)) {
      VARVE_TRY(sink.keep());
    }
    if (sink.differed() && is_from_before_galleries()) {
      job_.observer.warn(
          "the export starts again, because release 0.3 left out the images of galleries");
      return fail(ErrorCode::invalid_argument, k_corrected_since, "the partial export is outdated");
    }
    VARVE_TRY(summary);
    VARVE_TRY(sink.end());
    ExportReport& report = job_.report;
    report.complete = !sink.interrupted();
    report.rows = report.complete ? sink.rows() : sink.kept_rows();
    report.earlier_damage = start_.verdict > Verdict::torn;
    report.verdict = worse(summary->verdict, start_.verdict);
    if (!report.complete) {
      return {};
    }
    if (!scan_ && request_.face == Face::log && summary->verdict == Verdict::damaged) {
      note_holes();
    }
    if (job_.options.resume || job_.options.allow_gap) {
      VARVE_ASSIGN(const auto listed, source_gaps(job_, request_.predicate, 0, UINT64_MAX));
      report.gaps.insert(report.gaps.end(), listed.begin(), listed.end());
    }
    return exporter_.finish({report.rows, report.verdict});
  }

 private:
  bool is_from_before_galleries() const {
    ScanRequest read = request_;
    if (scan_) {  // its own columns are in the digest too
      model::CursorMaker(job_.format, job_.view.schema(Face::log)).add_columns(read);
    }
    return plan_.from && lacks_only_galleries(job_.view, read, *plan_.from);
  }

  // The scan has reported them as damage, and read past them.
  void note_holes() const {
    const model::LogExtent extent = model::read_extent(job_.view).value_or(model::LogExtent());
    for (model::Gap hole : extent.holes) {
      if (!hole.recorded && hole.may_hold(request_.predicate)) {
        hole.source = job_.source;
        job_.report.gaps.push_back(std::move(hole));
      }
    }
  }

  Result<void> take_up() {
    std::vector<std::string> form = form_of(job_.options);
    add_lexicon_form(job_.view.schema(job_.face), request_, form);
    VARVE_ASSIGN(const ExportMark mark,
                 exporter_.take_up(export_identity(job_.report.form, request_, form)));
    plan_.from = mark;
    plan_.keep = [this](const ExportMark& reached) { return exporter_.keep(reached); };
    plan_.coming = [this](const ExportMark& behind) { exporter_.coming(behind); };
    const auto marked = MarkedPlace::parse(mark);
    if (request_.face != Face::log || request_.reverse || request_.limit != UINT64_MAX ||
        (mark.rows != 0 && !marked) || store::has_several_logs(job_.format, job_.view)) {
      return {};
    }
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(job_.view));
    plan_.skipped = marked && (marked->first != extent.first || mark.digest.starts_with('-'));
    start_ = plan_.skipped ? marked.value_or(MarkedPlace()) : MarkedPlace{extent.first};
    // Only with --allow-gap does the scan ask again about the gaps that an earlier run has passed.
    job_.report.gaps = marked && !job_.options.allow_gap ? marked->gaps : start_.gaps;
    scan_.emplace(job_.format, start_.cursor, std::bind_front(&FileExport::on_break, this));
    const std::uint64_t had = marked ? marked->cursor.last.value_or(0) : UINT64_MAX;
    scan_->repeat_up_to(job_.options.allow_gap ? 0 : had);
    const bool stops = needs_every_row(job_, request_);
    if (stops) {
      scan_->stop_at_damage(job_.source);
      scan_->ask_about_open_gaps();
    }
    plan_.place = [this, stops] {
      // A torn tail is not lasting, and neither is damage that no row has followed.
      const Verdict met =
          !stops && findings_.verdict() > Verdict::torn ? findings_.verdict() : Verdict::clean;
      return MarkedPlace{start_.first, worse(start_.verdict, met),
                         scan_ ? scan_->cursor() : model::Cursor(), job_.report.gaps}
          .text();
    };
    return {};
  }

  Result<void> on_break(const model::Continuity& how) {
    using enum model::Continuity::Kind;
    if (how.kind != missing && how.kind != hole) {
      return fail(ErrorCode::invalid_argument, std::string(k_changed),
                  "--resume: the store has changed since the partial export was written (" +
                      how.text() + "); pass --force to start again");
    }
    auto passed = pass_gap(job_, how);
    stopped_at_gap_ = !passed;
    return passed;
  }

  const ExportJob& job_;
  Exporter& exporter_;
  ScanRequest request_;
  model::VerdictSink findings_;
  ResumingSink::Plan plan_;
  MarkedPlace start_;
  std::optional<store::ContinuedScan> scan_;
  bool stopped_at_gap_ = false;
};

Result<void> push_rows(const ExportJob& job, MadeExporter (*make)(const ExportJob&),
                       const ScanRequest& request) {
  VARVE_ASSIGN(const auto exporter, make(job));
  return FileExport(job, *exporter, request).run();
}

// Most forms have no place for metadata, so the gaps of any file are in one next to it.
std::expected<void, output::OutputError> write_gaps(const ExportJob& job) {
  if (job.report.gaps.empty() || (!job.options.allow_gap && !job.options.resume)) {
    return {};
  }
  return output::write_output_file(job.files, job.environment, job.options.output + ".gaps.json",
                                   model::gaps_json(job.report.gaps).text() + '\n', true);
}

}  // namespace

std::expected<void, output::OutputError> export_file(const ExportJob& job,
                                                     MadeExporter (*make)(const ExportJob&),
                                                     const ScanRequest& request,
                                                     ReadBack read_back) {
  const ExportOptions& options = job.options;
  if (options.output.empty() && (options.resume || job.out == nullptr)) {
    return usage_error(options.resume ? "--resume needs a file: -o FILE"
                                      : "the export needs a file");
  }
  if (options.output.empty()) {
    VARVE_TRY(push_rows(job, make, request));
    return {};
  }
  VARVE_ASSIGN(const auto file, (options.resume ? StagedOutput::take_up : StagedOutput::create)(
                                    job.files, job.environment, options.output, options.force));
  if (!options.resume) {
    job.observer.staging(file->path());
  }
  ExportJob staged = job;
  staged.out = staged.file = file.get();
  model::SafeChange change;
  change.build = [&]() -> Result<void> {
    auto pushed = push_rows(staged, make, request);
    if (!pushed && (pushed.error().reason == k_corrected_since ||
                    (options.force && pushed.error().reason == k_changed))) {
      VARVE_TRY(file->begin_anew());
      pushed = push_rows(staged, make, request);
    }
    return pushed && job.report.complete ? file->flush() : pushed;
  };
  change.verify = [&]() -> Result<void> {
    if (!job.report.complete || !file->replaces()) {
      return {};
    }
    return read_back != nullptr ? read_back(file->path()) : file->read_back();
  };
  change.swap = [&]() -> Result<void> {
    if (!job.report.complete) {
      return {};  // --resume continues it
    }
    if (const auto noted = write_gaps(job); !noted) {
      return std::unexpected(noted.error().error);
    }
    return file->publish();
  };
  if (auto done = model::apply_change(change, false); !done) {
    return std::unexpected(file->explain(std::move(done).error(), options.output));
  }
  return {};
}

}  // namespace varve::exports
