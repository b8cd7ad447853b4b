// SPDX-License-Identifier: MIT OR Apache-2.0
// The export targets that are text: `jsonl`, the lines of `cat` and `state`, and `csv`.
#include <algorithm>
#include <utility>

#include "encoders/text/csv.hpp"
#include "encoders/text/json_lines.hpp"
#include "exports/export_staged.hpp"

namespace varve::exports {

namespace {

class JsonLines final : public StagedExporter {
 public:
  explicit JsonLines(const ExportJob& job)
      : StagedExporter(job.file),
        renderer_(job.view, job.face, job.options.render),
        sink_(renderer_, *job.out) {}
  Result<void> begin(ScanRequest& request) override {
    request.mapper = &renderer_;
    return {};
  }
  BatchSink& sink() override { return sink_; }

 private:
  output::LineRenderer renderer_;
  output::LineSink sink_;
};

// The header waits for the scan, which may refuse the request.
class Csv final : public StagedExporter, private BatchSink {
 public:
  Csv(const ExportJob& job, std::vector<std::size_t> columns)
      : StagedExporter(job.file),
        has_bom_(job.options.bom),
        observer_(job.observer),
        schema_(job.view.schema(job.face)),
        columns_(columns),
        renderer_(schema_, std::move(columns),
                  output::marked_fields(job.options.spreadsheet, job.options.verbatim)),
        out_(*job.out),
        sink_(renderer_, *job.out) {
    if (job.options.payload == "text") {
      write_payload_as_text();
    }
  }
  Result<void> begin(ScanRequest& request) override {
    for (const std::size_t at : columns_) {
      request.columns.push_back(schema_.fields[at].name);
    }
    request.mapper = &renderer_;
    lacks_header_ = !begun();
    return {};
  }
  BatchSink& sink() override { return *this; }
  Result<void> finish(const ScanSummary& /*summary*/) override {
    VARVE_TRY(write_header());
    if (changed_fields_ != 0) {
      observer_.warn(output::formula_notice(changed_fields_));
    }
    return {};
  }

 private:
  void write_payload_as_text() {
    const auto payload = std::ranges::find_if(columns_, [this](std::size_t at) {
      return schema_.fields[at].name == "payload" && schema_.fields[at].type == ColumnType::bytes;
    });
    if (payload == columns_.end()) {
      observer_.warn("--payload has no effect on this export");
    } else {
      renderer_.write_as_text(*payload);
    }
  }
  Result<void> write_header() {
    if (std::exchange(lacks_header_, false)) {
      VARVE_TRY(out_.write((has_bom_ ? output::k_csv_bom : "") + renderer_.header()));
    }
    return {};
  }
  Result<bool> consume(Batch batch) override {
    VARVE_TRY(write_header());
    if (batch.mapped.empty()) {
      renderer_.map(batch);  // a scan need not map its batches
    }
    changed_fields_ += renderer_.count_changed_fields(batch);
    return sink_.consume(std::move(batch));
  }

  std::uint64_t changed_fields_ = 0;
  bool lacks_header_ = false;
  bool has_bom_;
  ExportObserver& observer_;
  const Schema& schema_;
  std::vector<std::size_t> columns_;
  output::CsvRenderer renderer_;
  output::ByteSink& out_;
  output::LineSink sink_;
};

}  // namespace

Result<std::unique_ptr<Exporter>> make_json_lines(const ExportJob& job) {
  if (job.options.columns.has_value()) {
    return usage_error("--columns does not apply to --to jsonl");
  }
  return std::make_unique<JsonLines>(job);
}

Result<std::unique_ptr<Exporter>> make_csv(const ExportJob& job) {
  if (job.options.int64) {
    return usage_error("--int64 does not apply to --to csv");
  }
  if (const std::string form = job.options.payload.value_or("base64");
      form != "base64" && form != "text") {
    return usage_error("--payload " + form + " does not apply to --to csv; pass text or base64");
  }
  VARVE_ASSIGN(auto columns, export_columns(job.options, job.view.schema(job.face)));
  return std::make_unique<Csv>(job, std::move(columns));
}

}  // namespace varve::exports
