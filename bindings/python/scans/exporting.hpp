// SPDX-License-Identifier: MIT OR Apache-2.0
// Scan.export.
#pragma once

#include "bindings/python/requests.hpp"
#include "exports/export.hpp"

namespace varve::python {

// Call it without the interpreter's lock. Returns the report as JSON, with the export's warnings.
std::string export_rows(const exports::ExportSource& source, ScanRequest request,
                        exports::ExportOptions options, FindingSink& findings);

void define_export_options(py::module_& module);

}  // namespace varve::python
