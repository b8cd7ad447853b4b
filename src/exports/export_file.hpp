// SPDX-License-Identifier: MIT OR Apache-2.0
// An export to one file or stream, from its first row to its last.
#pragma once

#include "exports/export_target.hpp"

namespace varve::exports {

// Checks a file that its exporter wrote itself; null for the others, whose bytes are compared.
using ReadBack = Result<void> (*)(const std::string& path);

// To the file that the options name, or else to the job's `out`.
std::expected<void, output::OutputError> export_file(const ExportJob& job,
                                                     MadeExporter (*make)(const ExportJob&),
                                                     const ScanRequest& request,
                                                     ReadBack read_back);

}  // namespace varve::exports
