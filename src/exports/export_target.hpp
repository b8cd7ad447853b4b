// SPDX-License-Identifier: MIT OR Apache-2.0
// The forms that an export can write, each in a file of its own.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "encoders/byte_sink.hpp"
#include "exports/export.hpp"
#include "exports/export_mark.hpp"
#include "model/cursor.hpp"
#include "varve/scan.hpp"

namespace varve::exports {

// One export in progress.
class Exporter {
 public:
  virtual ~Exporter() = default;
  // Resumable targets only, before begin(): where an interrupted export of that identity stands (no
  // rows: nowhere). Errors: invalid_argument if what is left is of another export.
  virtual Result<ExportMark> take_up(const std::string& /*identity*/) { return ExportMark{}; }
  // Likewise, while rows come: makes what was written durable, together with the mark. Gives the
  // rows that are kept, which may be fewer than the mark says.
  virtual Result<std::uint64_t> keep(const ExportMark& mark) { return mark.rows; }
  // Likewise, before each batch reaches sink(): the mark that would stand behind it.
  virtual void coming(const ExportMark& /*behind*/) {}
  // Called once before the scan: names the columns and the mapper that this target needs, and may
  // write what stands before the rows.
  virtual Result<void> begin(ScanRequest& request) = 0;
  virtual BatchSink& sink() = 0;
  // Called once after the last row, unless the scan failed.
  virtual Result<void> finish(const ScanSummary& /*summary*/) { return {}; }
};

class StagedOutput;

// What a target is made from; everything outlives the exporter.
struct ExportJob {
  const Format& format;
  StoreView& view;
  const std::string& source;
  Face face;
  const ExportOptions& options;
  ExportObserver& observer;
  io::FileSystem& files;
  io::Environment& environment;
  ExportReport& report;
  output::ByteSink* out = nullptr;
  StagedOutput* file = nullptr;  // the same, if it is a file, for targets that need one
};

using MadeExporter = Result<std::unique_ptr<Exporter>>;
MadeExporter make_arrow_stream(const ExportJob& job);
MadeExporter make_csv(const ExportJob& job);
MadeExporter make_feather(const ExportJob& job);
MadeExporter make_json_lines(const ExportJob& job);
MadeExporter make_parquet(const ExportJob& job);
MadeExporter make_sqlite(const ExportJob& job);

// The two exports that keep their own progress at the destination.
std::expected<void, output::OutputError> export_dataset(const ExportJob& job, ScanRequest request);
Result<void> load_clickhouse(const ExportJob& job, ScanRequest request);

std::unexpected<Error> usage_error(std::string message);

// store::scan_completely() of the job's view. With `passes_gaps`, as with --allow-gap.
Result<ScanSummary> scan_rows(const ExportJob& job, ScanRequest request, BatchSink& sink,
                              FindingSink& findings, bool passes_gaps = false);
// Whether an export that resumes must stop before damage and open gaps.
inline bool needs_every_row(const ExportJob& job, const ScanRequest& request) {
  return !job.options.allow_gap && !request.partial;
}

// What an export does at missing records: with --allow-gap, or if their gap is closed, it warns and
// adds them to the report. Otherwise it fails.
Result<void> pass_gap(const ExportJob& job, const model::Continuity& how);
// The gaps that a recorder accepted between the records `from` and `to`, if they may have had some
// of these rows. The export's scan warns of them.
Result<std::vector<model::Gap>> source_gaps(const ExportJob& job, const Predicate& rows,
                                            std::uint64_t from, std::uint64_t to);

// Empty parts count too.
std::vector<std::string> split_at_commas(const std::string& list);
// The indexes of the columns in a list with commas, the value of that option.
Result<std::vector<std::size_t>> named_columns(std::string_view option, const std::string& list,
                                               const Schema& schema);
// The indexes of the columns that --columns names, or of all.
Result<std::vector<std::size_t>> export_columns(const ExportOptions& options, const Schema& schema);

Result<void> refuse_text_options(const ExportOptions& options, std::string_view to);

// The columns that --columns names, or all but the computed ones. Refuses the options that only say
// how text is rendered.
Result<std::vector<std::string>> typed_columns(const ExportJob& job, std::string_view to);

// Where the rows come from, for the metadata of the output: varve.source and so on.
std::map<std::string, std::string> provenance(const ExportJob& job);

}  // namespace varve::exports
