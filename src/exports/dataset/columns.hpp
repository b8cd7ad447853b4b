// SPDX-License-Identifier: MIT OR Apache-2.0
// Adds columns to the files of a dataset. Each file is replaced atomically, and a note stays until
// the last one is done, so the next run completes an interrupted one.
#pragma once

#include "exports/dataset/part.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

inline constexpr const char* k_widening_note = "widening";

// Those of `wanted` that the oldest file of the job's dataset has, in that file's order.
Result<std::vector<std::string>> columns_in_dataset(const ExportJob& job,
                                                    const std::vector<std::string>& wanted);

// Gives every file the layout's columns, and removes the note. A new column is null where the store
// no longer has the row's seq. `request` is that of the export.
Result<void> widen_dataset(const ExportJob& job, const ScanRequest& request,
                           const output::DatasetLayout& layout,
                           output::DatasetDirectory& directory);

}  // namespace varve::exports
