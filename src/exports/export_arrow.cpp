// SPDX-License-Identifier: MIT OR Apache-2.0
// The export targets `arrow`, Arrow's IPC stream, and `feather`, its IPC file format.
#include <utility>

#include "encoders/arrow/arrow_ipc.hpp"
#include "encoders/arrow/owned_array.hpp"
#include "exports/export_staged.hpp"

namespace varve::exports {

namespace {

using ArrowForm = output::ArrowIpcWriter::Form;

class ArrowExport final : public StagedExporter, private BatchSink {
 public:
  ArrowExport(const ExportJob& job, output::ArrowNode layout, std::vector<std::string> columns,
              ArrowForm form)
      : StagedExporter(job.file),
        job_(job),
        layout_(std::move(layout)),
        columns_(std::move(columns)),
        writer_(schema_, provenance(job), form, *job.out) {
    output::export_arrow_schema(job.view.schema(job.face), layout_, &schema_);
  }
  ArrowExport(const ArrowExport&) = delete;
  ArrowExport& operator=(const ArrowExport&) = delete;
  ~ArrowExport() override { schema_.release(&schema_); }

  Result<ExportMark> take_up(const std::string& identity) override {
    VARVE_ASSIGN(ExportMark mark, StagedExporter::take_up(identity));
    if (begun() && !writer_.resume(mark.state)) {
      return cannot_resume(*job_.file);
    }
    return mark;
  }
  Result<std::uint64_t> keep(const ExportMark& mark) override {
    return StagedExporter::keep({mark.rows, mark.digest, writer_.state()});
  }
  Result<void> begin(ScanRequest& request) override {
    request.columns = columns_;
    if (begun()) {
      return {};
    }
    const auto more = writer_.begin();
    return more ? Result<void>() : std::unexpected(more.error());
  }
  BatchSink& sink() override { return *this; }
  Result<void> finish(const ScanSummary& /*summary*/) override {
    const auto more = writer_.end();
    return more ? Result<void>() : std::unexpected(more.error());
  }

 private:
  Result<bool> consume(Batch batch) override {
    output::OwnedArrowArray rows;
    VARVE_TRY(output::export_arrow_array(std::move(batch), layout_, &rows.array));
    return writer_.write(rows.array);
  }

  ExportJob job_;
  output::ArrowNode layout_;
  std::vector<std::string> columns_;
  ArrowSchema schema_{};
  output::ArrowIpcWriter writer_;
};

Result<std::unique_ptr<Exporter>> make_arrow(const ExportJob& job, ArrowForm form) {
  VARVE_ASSIGN(auto columns, typed_columns(job, form == ArrowForm::file ? "feather" : "arrow"));
  const auto text =
      form == ArrowForm::file ? output::ArrowText::plain : output::ArrowText::dictionaries;
  VARVE_ASSIGN(auto layout, output::arrow_layout(job.view.schema(job.face), columns, text));
  return std::make_unique<ArrowExport>(job, std::move(layout), std::move(columns), form);
}

}  // namespace

MadeExporter make_arrow_stream(const ExportJob& job) { return make_arrow(job, ArrowForm::stream); }
MadeExporter make_feather(const ExportJob& job) { return make_arrow(job, ArrowForm::file); }

}  // namespace varve::exports
