// SPDX-License-Identifier: MIT OR Apache-2.0
#include "bindings/python/scans/exporting.hpp"

namespace varve::python {

namespace {

class ExportNotes final : public exports::ExportObserver {
 public:
  explicit ExportNotes(FindingSink& findings) : findings_(findings) {}
  void add(Finding finding) override { findings_.add(std::move(finding)); }
  void warn(const std::string& text) override { warnings.push(text); }
  Json warnings = Json::array();

 private:
  FindingSink& findings_;
};

}  // namespace

std::string export_rows(const exports::ExportSource& source, ScanRequest request,
                        exports::ExportOptions options, FindingSink& findings) {
  options.render = render_of(options.payload.value_or("json"), request.options);
  for (const std::string& column : std::exchange(request.columns, {})) {
    options.columns = options.columns ? *options.columns + ',' + column : column;
  }
  ExportNotes notes(findings);
  auto report = exports::run_export(source, request, options, nullptr, notes,
                                    io::posix_file_system(), io::system_environment());
  if (!report) {
    throw Failure{std::move(report).error().error};
  }
  if (report->earlier_damage) {
    notes.warn("an earlier run skipped damaged data, so the export may lack rows");
  }
  Json json = Json::object();
  if (!report->hidden_dir.empty()) {
    json.set("hidden_dir", report->hidden_dir);
  }
  return json.set("to", report->form)
      .set("rows", report->rows)
      .set("deleted_rows", report->deleted_rows)
      .set("verdict", to_text(report->verdict))
      .set("gaps", model::gaps_json(report->gaps))
      .set("warnings", std::move(notes.warnings))
      .text();
}

void define_export_options(py::module_& module) {
  using Options = exports::ExportOptions;
  py::class_<Options>(module, "ExportOptions")
      .def(py::init<>())
      .def_readwrite("to", &Options::to)
      .def_readwrite("output", &Options::output)
      .def_readwrite("force", &Options::force)
      .def_readwrite("resume", &Options::resume)
      .def_readwrite("allow_gap", &Options::allow_gap)
      .def_readwrite("payload", &Options::payload)
      .def_readwrite("spreadsheet", &Options::spreadsheet)
      .def_readwrite("verbatim", &Options::verbatim)
      .def_readwrite("bom", &Options::bom)
      .def_readwrite("row_group", &Options::row_group)
      .def_readwrite("partition_by", &Options::partition_by)
      .def_readwrite("apply_deletes", &Options::apply_deletes)
      .def_readwrite("hidden_dir", &Options::hidden_dir)
      .def_readwrite("installation", &Options::installation)
      .def_readwrite("url", &Options::url)
      .def_readwrite("table", &Options::table)
      .def_readwrite("ca_file", &Options::ca_file)
      .def_readwrite("create", &Options::create)
      .def_readwrite("key", &Options::key)
      .def_readwrite("batch", &Options::batch);
}

}  // namespace varve::python
