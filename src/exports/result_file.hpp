// SPDX-License-Identifier: MIT OR Apache-2.0
// The result of a statement as a file.
#pragma once

#include <map>

#include "exports/result_table.hpp"
#include "exports/staged_output.hpp"

namespace varve::exports {

// Writes a finished table as arrow, feather, parquet or sqlite. Parquet needs
// load_parquet_writer().
Result<void> write_result(const ResultTable& table, const std::string& form, unsigned threads,
                          const std::map<std::string, std::string>& metadata, StagedOutput& file);

// Gives a complete file of any form its name. If it replaces another, it is read back first.
Result<void> publish_result(const std::string& form, StagedOutput& file);

}  // namespace varve::exports
