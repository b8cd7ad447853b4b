// SPDX-License-Identifier: MIT OR Apache-2.0
// `--force` on a dataset, and what it would lose.
#pragma once

#include <functional>

#include "exports/dataset/directory.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

output::OutputError creation_error(const Error& error);

// A clause that says how many of the dataset's rows the store can no longer supply; empty if it has
// them all. `is_other_log`: the store does not continue the dataset.
std::string rows_beyond_store(const ExportJob& job, bool is_other_log = false);

// The old dataset may be the only copy of its rows, so it stays until the new one, which `make`
// writes at the given path, is complete.
std::expected<void, output::OutputError> rebuild_dataset(
    const ExportJob& job,
    const std::function<Result<output::DatasetDirectory>(const std::string&)>& make);

}  // namespace varve::exports
