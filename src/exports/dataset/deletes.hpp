// SPDX-License-Identifier: MIT OR Apache-2.0
// `export --apply-deletes`: removes from a dataset what the source's log has deleted since.
#pragma once

#include "exports/dataset/directory.hpp"
#include "exports/dataset/rows.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

// ErrorCode::invalid_argument unless the rows have what identifies a record.
Result<void> check_deletable(const ExportJob& job, const output::DatasetLayout& layout);

// Removes each row that precedes a deletion of its record or account, or a reset after which the
// record did not return; from live records, also each one that has a newer version. Adds to the
// job's report. Each file is replaced atomically and the place moves last, so an interrupted run is
// simply repeated. `request` is that of the export.
Result<void> apply_deletes(const ExportJob& job, ScanRequest request,
                           const output::DatasetLayout& layout,
                           output::DatasetDirectory& directory);

}  // namespace varve::exports
