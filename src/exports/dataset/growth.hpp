// SPDX-License-Identifier: MIT OR Apache-2.0
// Adds the rows that a dataset does not have yet.
#pragma once

#include "exports/dataset/directory.hpp"
#include "exports/dataset/hidden.hpp"
#include "exports/dataset/rows.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

// Fails with the reason `k_changed` if the store does not continue the dataset. `hidden` may be
// null. `earlier_until_us` is the --until of the last run, if this one has moved it.
Result<void> add_new_rows(const ExportJob& job, const ScanRequest& request,
                          const output::DatasetLayout& layout, output::DatasetDirectory& directory,
                          const HiddenRows* hidden, std::optional<std::int64_t> earlier_until_us);

}  // namespace varve::exports
