// SPDX-License-Identifier: MIT OR Apache-2.0
// What may differ between two runs of a dataset. Its marker has only a hash of its options, so the
// earlier settings are found by trying the candidates.
#pragma once

#include "exports/dataset/directory.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

struct DatasetSettings {
  bool null_partitions = false;  // as the first release wrote them
  std::optional<std::int64_t> until_us;
  bool active_only = false;
  std::vector<std::string> columns;
  bool older_lexicon = false;  // it lacked the request's other columns
};

// Everything that must be equal in two runs. The end of a --seq range may move.
std::uint64_t options_hash(const ExportJob& job, ScanRequest request,
                           const DatasetSettings& settings);

// The settings of the existing dataset if this run differs at most in them; otherwise `wanted`.
// `can_change`: its rows can gain columns and be hidden.
DatasetSettings existing_settings(const ExportJob& job, const ScanRequest& request,
                                  const output::DatasetSummary& dataset,
                                  const DatasetSettings& wanted, bool can_change);

// Refuses a move of --until that the dataset cannot follow.
Result<void> check_until(const ExportJob& job, std::optional<std::int64_t> earlier,
                         std::optional<std::int64_t> wanted);

}  // namespace varve::exports
