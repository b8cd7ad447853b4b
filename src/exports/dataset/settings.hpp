// SPDX-License-Identifier: MIT OR Apache-2.0
// What may differ between two runs of a dataset. Its marker has only a hash of its options, so the
// earlier settings are found by trying the candidates.
#pragma once

#include "exports/dataset/directory.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

struct DatasetSettings {
  bool null_partitions = false;  // only in a dataset that an earlier release began
  std::optional<std::int64_t> until_us;
  bool active_only = false;
  bool hides_by_default = false;  // no option has chosen `active_only`
  std::vector<std::string> columns;
  bool older_lexicon = false;  // it lacked the request's other columns
  std::string table = {};      // its name when the dataset began, if that is known
};

// Everything that must be equal in two runs. The end of a --seq range may move.
std::uint64_t options_hash(const ExportJob& job, ScanRequest request,
                           const DatasetSettings& settings);

// The settings of the existing dataset if this run differs at most in them; otherwise `wanted`.
// `can_change`: its rows can gain columns and be hidden.
DatasetSettings existing_settings(const ExportJob& job, const ScanRequest& request,
                                  const output::DatasetSummary& dataset,
                                  const DatasetSettings& wanted, bool can_change);

// The record type of a lexicon's table, whose short name can pass to another type. The dataset
// keeps it in a note, together with the name that its options were hashed with.
struct DatasetType {
  std::string table;
  std::string collection;

  // Empty if the type needs no note, or is too long for one.
  std::string note() const;
};
// Both members are empty without a lexicon. `dataset` is null unless the run extends one.
// Errors: invalid_argument if that has another type.
Result<DatasetType> dataset_type(const ExportJob& job, const ScanRequest& request,
                                 const output::DatasetSummary* dataset);

// Refuses a move of --until that the dataset cannot follow.
Result<void> check_until(const ExportJob& job, std::optional<std::int64_t> earlier,
                         std::optional<std::int64_t> wanted);

}  // namespace varve::exports
